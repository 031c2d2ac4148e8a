//go:build slow

package released_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// Two released and two current nodes run the recorded preset network, each with its own database. Neither version
// has a quorum alone, and every price needs a tolerance.
func TestPresetNodesOfBothVersionsSignAndAgreeOnSettings(t *testing.T) {
	t.Parallel()
	c := newPresetNetwork(t, currentProgram(t), latest.path("preset"))
	nodes := c.Nodes[1:]
	for _, p := range nodes[:2] {
		p.Program = releasedProgram(t)
	}
	c.StartAll()
	for _, p := range nodes {
		awaitWholeNetwork(t, p)
		checkSettingsAgree(t, p)
	}
	for _, p := range nodes {
		for pair, want := range stringMap(t, latest.read(t, "preset/prices.json")) {
			if want == "" || pair == "USDT-USD" { // a leg is fetched, but not signed
				continue
			}
			if got := awaitStoredPrice(t, p, pair, time.Time{}); got != want {
				t.Errorf("node %d stored %s at %s, want %s", p.Number, pair, got, want)
			}
		}
		checkSettingsAgree(t, p)
	}
}

// checkSettingsAgree checks that settings_agree is ok and will stay so. That check reports a difference only after
// 15 s, but the list of members shows it at once.
func checkSettingsAgree(t *testing.T, p *cluster.Process) {
	t.Helper()
	for _, member := range networkOf(t, p).Members {
		if len(member.Differs) > 0 {
			t.Errorf("node %d reports %q for member %s, want the same settings", p.Number, member.Differs, member.Address)
		}
	}
	var response struct{ Checks []doctorCheck }
	if err := api.NewClient(p.URL).Get(t.Context(), "/v1/checks", nil, &response); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(response.Checks, func(c doctorCheck) bool { return c.Name == "settings_agree" && c.State == "ok" }) {
		t.Errorf("node %d reports %+v, want settings_agree to be ok", p.Number, response.Checks)
	}
}

// awaitStoredPrice waits until a node has verified and stored a price from a round after since.
func awaitStoredPrice(t *testing.T, p *cluster.Process, pair string, since time.Time) string {
	t.Helper()
	var newest struct {
		Price     string
		RoundTime time.Time `json:"round_time"`
		Stored    bool
		Verified  struct{ OK bool }
	}
	cluster.Eventually(t, time.Minute, fmt.Sprintf("node %d has stored %s", p.Number, pair), func() bool {
		body, ok := p.Get("/v1/prices/latest?verify=1&pair=" + pair)
		return ok && json.Unmarshal([]byte(body), &newest) == nil &&
			newest.Stored && newest.Verified.OK && newest.RoundTime.After(since)
	})
	return newest.Price
}
