//go:build slow

package released_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// Two nodes are released and two are current. Two have a list of signers, and two an equivalent roster file. They
// must sign together, and none may warn until the file changes.
func TestSignerListMatchesEquivalentRosterFile(t *testing.T) {
	t.Parallel()
	c := newNetwork(t, currentProgram(t))
	c.Settings = append(c.Settings, fmt.Sprint("GP_FETCHPRICEINTERVAL=", interval))
	file := filepath.Join(t.TempDir(), "roster.txt")
	writeRoster(t, file, c, 3)
	nodes := c.Nodes[1:]
	for _, p := range nodes[:2] {
		p.Program = releasedProgram(t)
	}
	for _, p := range nodes[1:3] { // one node of each version
		p.Set("GP_SIGNERS="+file, "GP_MINIMUMSIGNERCOUNT=2") // heartbeats must name the quorum of the file
	}
	c.StartAll()
	for _, p := range nodes {
		awaitWholeNetwork(t, p)
	}

	for range 20 { // a difference is reported when it has lasted 15 s
		for _, p := range nodes {
			if found := disagreements(t, p); len(found) > 0 {
				t.Fatalf("node %d reports %q, want no disagreement", p.Number, found)
			}
		}
		<-time.After(time.Second)
	}

	for _, p := range nodes[2:] {
		awaitFullMargin(t, p)
	}

	writeRoster(t, file, c, 4)
	for _, p := range nodes {
		cluster.Eventually(t, 2*time.Minute, fmt.Sprintf("node %d warns of the quorum", p.Number), func() bool {
			return len(disagreements(t, p)) > 0
		})
		t.Logf("node %d, with a different quorum in the file: %q", p.Number, disagreements(t, p))
	}
}

// writeRoster writes a roster file that differs from the signer list only in its order and in expired entries.
func writeRoster(t *testing.T, file string, c *cluster.Cluster, quorum int) {
	t.Helper()
	lines := []string{
		"quorum=4",
		fmt.Sprintf("quorum=%d from=2020-01-01T00:00:00Z", quorum),
		"0x1111111111111111111111111111111111111111 until=2020-01-01T00:00:00Z",
	}
	for _, member := range slices.Backward(c.Roster) {
		lines = append(lines, member.String())
	}
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// awaitWholeNetwork waits until a node has a price, and a heartbeat from each member.
func awaitWholeNetwork(t *testing.T, p *cluster.Process) {
	t.Helper()
	isSilent := func(m members.Member) bool { return !m.Alive }
	goal := fmt.Sprintf("node %d has a price and all heartbeats", p.Number)
	cluster.Eventually(t, 2*time.Minute, goal, func() bool {
		_, hasPrice := p.Get("/v1/prices/latest")
		return hasPrice && !slices.ContainsFunc(networkOf(t, p).Members, isSilent)
	})
}

// disagreements returns the problems behind a node's checks settings_agree and roster.
func disagreements(t *testing.T, p *cluster.Process) (texts []string) {
	t.Helper()
	for _, problem := range networkOf(t, p).Problems {
		if problem.Kind == health.Settings || problem.Kind == health.OtherRoster {
			texts = append(texts, problem.Text)
		}
	}
	return texts
}

func networkOf(t *testing.T, p *cluster.Process) (network health.Network) {
	t.Helper()
	if err := api.NewClient(p.URL).Get(t.Context(), "/v1/network", nil, &network); err != nil {
		t.Fatal(err)
	}
	return network
}
