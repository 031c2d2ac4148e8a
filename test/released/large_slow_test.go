//go:build slow

package released_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
)

// Half of a large network runs the latest release, which may size its meshes differently. Neither half has a quorum,
// and every member must have each price before its round ends.
func TestLargeNetworkSignsWhileHalfUpgraded(t *testing.T) { //nolint:paralleltest // it would starve other networks
	const members = 16
	for name, reachable := range map[string]int{"all reachable": members, "behind NAT": 1} { //nolint:paralleltest // as above
		t.Run(name, func(t *testing.T) {
			c := newHalfUpgradedNetwork(t, members)
			for _, p := range c.Nodes[1+reachable:] {
				p.Set(fmt.Sprint("GP_EXTERNALADDR=/ip4/127.0.0.1/tcp/", cluster.FreePort(t))) // nothing listens there
			}
			c.StartAll()
			for _, p := range c.Nodes[1:] {
				awaitReady(t, p)
			}
			awaitPrice(t, c.Nodes[1:], time.Now(), time.Minute)

			round := time.Now().Truncate(interval)
			for range 2 {
				round = round.Add(interval)
				awaitPrice(t, c.Nodes[1:], round, time.Until(round.Add(interval)))
			}
		})
	}
}

// newHalfUpgradedNetwork returns a stopped network, whose members with odd numbers run the current program.
func newHalfUpgradedNetwork(t *testing.T, members int) *cluster.Cluster {
	t.Helper()
	keys := forge.Keys(t, 1+members)
	c := cluster.NewDirect(t, currentProgram(t), keys[0])
	var signers []string
	for _, key := range keys[1:] {
		if p := c.Add(key); p.Number%2 == 0 {
			p.Program = releasedProgram(t)
		}
		signers = append(signers, key.Address().String())
	}
	c.Settings = append(c.Settings, "GP_SIGNERS="+strings.Join(signers, ","),
		fmt.Sprint("GP_MINIMUMSIGNERCOUNT=", 2*members/3+1), fmt.Sprint("GP_FETCHPRICEINTERVAL=", interval))
	return c
}

// awaitPrice waits until each node has the price of a round that began at since, or later.
func awaitPrice(t *testing.T, nodes []*cluster.Process, since time.Time, limit time.Duration) {
	t.Helper()
	lacksPrice := func(p *cluster.Process) bool {
		var newest struct {
			RoundTime time.Time `json:"round_time"`
		}
		body, _ := p.Get("/v1/prices/latest")
		return json.Unmarshal([]byte(body), &newest) != nil || newest.RoundTime.Before(since)
	}
	cluster.Eventually(t, limit, fmt.Sprint("every member has a price from ", since.UTC()), func() bool {
		return !slices.ContainsFunc(nodes, lacksPrice)
	})
}
