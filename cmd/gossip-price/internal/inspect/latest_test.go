//go:build slow

package inspect_test

import (
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// With the default timing, the last healthy round stays the newest decided one for ten minutes of an outage.
func TestLatestRoundIsTheFailingOne(t *testing.T) { //nolint:paralleltest // see simulation.Run
	m := &monitor{runbook: map[string]action{}}
	for _, command := range []string{"status", "why latest", "why latest --pair ETH-USD"} {
		m.runbook[command] = action{command: command}
	}
	for name, start := range map[string]func(*network) string{ //nolint:paralleltest // as above
		"members offline": stopTwoMembers, "members disagree": splitPrices, "sources down": stopSources,
	} {
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(simulated *simulation.Network) {
				n := startNetwork(simulated)
				start(n)
				round := input.FormatTime(n.NextRound().Start())
				for _, wait := range []time.Duration{67 * time.Second, 8 * time.Minute} {
					simulation.Pass(wait)
					for command, out := range m.runCommands(n.T, n.Nodes[0]) {
						if !strings.Contains(out, round) || strings.Count(out, "\nAttempt ") > 3 {
							t.Errorf("%s: want round %s with at most 3 attempts, got:\n%s", command, round, out)
						}
					}
				}
			})
		})
	}
}
