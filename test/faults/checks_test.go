//go:build slow

package faults_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/test/simulation"
)

func checkOf(member *simulation.Node, name string) health.Check {
	checks := member.Checks()
	return checks[slices.IndexFunc(checks, func(c health.Check) bool { return c.Name == name })]
}

func wantCheck(n *simulation.Network, member *simulation.Node, name string, state health.State, texts ...string) {
	n.T.Helper()
	c := checkOf(member, name)
	if c.State != state || slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(c.Detail, s) }) {
		n.T.Errorf("node %d: %s is %s: %s; want %s with %q", member.Number, name, c.State, c.Detail, state, texts)
	}
}

// gauge returns a metric's value, from the series with the given label value if there is one.
func gauge(n *simulation.Network, member *simulation.Node, name, label string) float64 {
	n.T.Helper()
	families, err := member.Metrics.Gather()
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "gossip_price_"+name && (label == "" || m.GetLabel()[0].GetValue() == label) {
				return m.GetGauge().GetValue()
			}
		}
	}
	n.T.Fatalf("want the metric %s with label %q, got none (error: %v)", name, label, err)
	return 0
}

func wantMargin(n *simulation.Network, failures int, texts ...string) {
	n.T.Helper()
	margin := n.Nodes[0].Network().Margin
	missing := slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(margin.Text, s) })
	if metric := gauge(n, n.Nodes[0], "safety_margin", ""); missing || margin.Failures != failures || metric != float64(failures) {
		n.T.Errorf("margin %+v, metric %v; want %d with %q", margin, metric, failures, texts)
	}
}

// quotes lets a test set each node's price for each of two pairs. The default is 3000, and 0 means no price.
type quotes [8][2]atomic.Int64

func newQuotes(n *simulation.Network) *quotes {
	q := new(quotes)
	for i := range q {
		q[i][0].Store(3000)
		q[i][1].Store(3000)
	}
	n.Log = slog.LevelError
	n.Settings.FetchPriceInterval = 15 * time.Second
	n.Settings.Pairs = []price.Pair{"BTC-USD", "ETH-USD"}
	n.Feed = func(node int, _ consensus.Round, pair price.Pair) string {
		return fmt.Sprint(q[node][slices.Index(n.Settings.Pairs, pair)].Load())
	}
	return q
}

func TestSafetyMarginTracksMemberFaults(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		q := newQuotes(n)
		self, third, fourth := n.Nodes[0], n.Nodes[2].Signer().Short(), n.Nodes[3].Signer().Short()
		n.StartAll()
		simulation.Pass(time.Minute + 10*time.Second)
		wantMargin(n, 1, "1 more failure")

		q[3][1].Store(3090)
		simulation.Pass(30 * time.Second)
		wantMargin(n, 0, "0 more failures", fourth+" is 3.00% above the median")
		wantCheck(n, self, "safety_margin", health.OK) // not persistent yet
		simulation.Pass(45 * time.Second)
		wantCheck(n, self, "safety_margin", health.Warning, fourth+" is an outlier", "ETH-USD is 3.00% above")
		if got := gauge(n, self, "member_deviation_ratio", fourth); got != 0.03 {
			t.Errorf("deviation %v, want 0.03", got)
		}

		q[2][0].Store(0) // each pair still has three members
		simulation.Pass(75 * time.Second)
		wantMargin(n, 0)
		wantCheck(n, self, "safety_margin", health.Warning, third+" is online", "no BTC-USD price")

		q[2][1].Store(0)
		simulation.Pass(75 * time.Second)
		wantMargin(n, -1, "ETH-USD") // although BTC-USD is still being signed
		wantCheck(n, self, "quorum_reached", health.Warning,
			"2 of the required 3", "on ETH-USD", third+" sent no observation", fourth+" is 3.00% above")
		isThird := func(m members.Member) bool { return m.Address.Short() == third }
		list := self.Network().Members
		if p := list[slices.IndexFunc(list, isThird)].Participation; p.Rounds != 16 || p.Observed != 12 || p.Deviation != nil {
			t.Errorf("participation %+v, want 12 of 16 rounds and no deviation", p)
		}

		q[3][0].Store(2910)
		n.Nodes[2].Stop()
		simulation.Pass(90 * time.Second)
		wantMargin(n, -1, third+" is offline")
		wantCheck(n, self, "quorum_reached", health.Failing, third+" is offline", fourth+" is 3.00% below the median")

		n.NextRound()
		simulation.Pass(time.Second) // this node will miss the round's observations
		self.Stop()
		self.Start()
		simulation.Pass(3 * time.Second)
		for range 40 {
			simulation.Pass(time.Second)
			if c := checkOf(self, "quorum_reached"); strings.Contains(c.Detail, n.Nodes[1].Signer().Short()) {
				t.Fatalf("after a restart, quorum_reached says %q, want no mention of the healthy node 1", c.Detail)
			}
		}

		for i := range 4 {
			q[i][0].Store(3000)
			q[i][1].Store(0)
		}
		n.StartAll()
		simulation.Pass(45 * time.Second)
		wantMargin(n, -3, "0 of the required 3", "on ETH-USD")
		for i := range 4 {
			q[i][0].Store(0)
		}
		simulation.Pass(45 * time.Second)
		wantMargin(n, -3, "only 0 of the required 3")

		for i := range 4 {
			q[i][0].Store(3000)
			q[i][1].Store(3000)
		}
		simulation.Pass(45 * time.Second)
		wantMargin(n, 1)
		simulation.Pass(time.Minute)
		wantCheck(n, self, "safety_margin", health.OK)
	})
}

// Enough members agree, but one of the three never signs.
func TestMissingSignatureIsNamed(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		newQuotes(n)
		n.Nodes[2].Behaviour, n.Nodes[3].Behaviour = simulation.Silent, simulation.Dead
		n.StartAll()
		simulation.Pass(time.Minute)
		wantMargin(n, -1, n.Nodes[2].Signer().Short()+" sent no signature", n.Nodes[3].Signer().Short()+" is offline")
	})
}

func TestDuplicateKeyWarnsUntilOneNodeStops(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for _, delay := range []time.Duration{0, 7 * time.Second} { //nolint:paralleltest // as above
		t.Run(delay.String(), func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				newQuotes(n)
				n.StartAll()
				simulation.Pass(time.Minute + delay)
				original := n.Nodes[3]
				clone := original.Clone()
				defer clone.Stop()
				clone.Start()
				simulation.Pass(90 * time.Second)
				for range 12 {
					simulation.Pass(10 * time.Second)
					for _, peer := range n.Nodes[:3] {
						wantCheck(n, peer, "duplicate_key", health.Warning, original.Signer().Short()+" is running twice")
					}
					wantCheck(n, original, "duplicate_key", health.Warning, "another node", "same key")
					wantCheck(n, clone, "duplicate_key", health.Warning, "another node", "same key")
				}

				original.Stop() // this completes an ordinary move
				simulation.Pass(2 * time.Minute)
				for _, member := range []*simulation.Node{n.Nodes[0], clone} {
					wantCheck(n, member, "duplicate_key", health.OK)
				}
			})
		})
	}
}

// A node that signed its heartbeat while it had no peers must not appear to have a slow clock when one connects.
func TestLateConnectionShowsNoClockOffset(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Links.Near()
		first := n.Nodes[0]
		first.Start()
		simulation.Pass(10 * time.Second)
		n.StartAll()
		var offset *int64
		for range 20 {
			simulation.Pass(time.Second)
			for _, peer := range n.Nodes[1:] {
				for _, member := range peer.Network().Members {
					if member.Address != first.Signer() || member.LastHeard.IsZero() {
						continue
					}
					if offset = member.ClockOffset; offset == nil || *offset < -1000 {
						n.T.Fatalf("got %+v, want a clock offset of about 0", member)
					}
				}
			}
		}
		if offset == nil {
			n.T.Error("no peer received node 0's heartbeat within 20 s, want at least one")
		}
	})
}

// Each of these setups works, so no check may warn.
func TestWorkingTopologiesRaiseNoWarning(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, setup := range map[string]func(*simulation.Network){ //nolint:paralleltest // as above
		"two members behind NAT": func(n *simulation.Network) {
			n.Links.Cut(func(from, to int) bool { return from >= 2 && to >= 2 })
		},
		"a spare member with one peer": func(n *simulation.Network) {
			n.Settings.MinimumSignerCount = 2
			n.Links.Cut(func(from, to int) bool { return max(from, to) == 3 && min(from, to) != 0 })
		},
		"a non-member without a source": func(n *simulation.Network) {
			n.Settings.Signers, n.Settings.DeviationThreshold = n.Settings.Signers[:3], 5_000
			n.Nodes[3].Late.Store(true)
		},
		"a separate database": func(n *simulation.Network) { n.Nodes[3].UseOwnDatabase() },
	} {
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				newQuotes(n)
				n.Links.Near()
				setup(n)
				n.StartAll()
				simulation.Pass(40 * time.Second)
				wantAlarms(n, n.Nodes, 5*time.Minute, "", nil)
				wantMargin(n, len(n.Settings.Signers)-n.Settings.MinimumSignerCount)
			})
		})
	}
}

// A member whose clock is two seconds behind starts each round after it was signed, but could replace another.
func TestLaggingMemberCountsTowardMargin(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		newQuotes(n)
		n.Nodes[3].Ahead.Store(int64(-2 * time.Second))
		n.StartAll()
		simulation.Pass(2 * time.Minute)
		wantMargin(n, 1)
	})
}

// In a quiet market, a restarted node sees no quorum until the next round. The check allows for that once, but
// further restarts must not extend the allowance.
func TestRepeatedRestartsDoNotHideLostQuorum(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		newQuotes(n)
		n.Settings.FetchPriceInterval, n.Settings.DeviationThreshold = 2*time.Minute, 5_000
		n.StartAll()
		restartAfter := func(pause time.Duration) {
			simulation.Pass(pause)
			n.Nodes[0].Stop()
			n.Nodes[0].Start()
		}
		for range 2 {
			restartAfter(11 * time.Minute)
			wantCheck(n, n.Nodes[0], "quorum_reached", health.OK)
		}
		n.Nodes[2].Stop()
		n.Nodes[3].Stop()
		for range 9 {
			restartAfter(time.Minute)
		}
		wantCheck(n, n.Nodes[0], "quorum_reached", health.Failing)
	})
}

// Node 0 starts with its clock an hour ahead. Node 3 sends no prices, and claims to have just restarted.
func TestAbsentMemberIsNamed(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		newQuotes(n)
		n.Nodes[0].Ahead.Store(int64(time.Hour))
		n.Nodes[3].Behaviour = simulation.Lying
		n.Nodes[3].Claims = func(status *wire.Status) { status.Start = uint64(time.Now().UnixMilli()) }
		n.StartAll()
		simulation.Pass(20 * time.Second)
		n.Nodes[0].Ahead.Store(0)
		simulation.Pass(3 * time.Minute)
		wantMargin(n, 0, n.Nodes[3].Signer().Short()+" sent no observation")
		wantCheck(n, n.Nodes[0], "safety_margin", health.Warning, n.Nodes[3].Signer().Short()+" is online, but")
	})
}

// A node gets a grace period after it starts. If its clock was ahead at the time, that period must not last until the
// recorded start time.
func TestStartWithFastClockDoesNotHideLostQuorum(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		newQuotes(n)
		n.Settings.DeviationThreshold = 5_000
		n.Nodes[0].Ahead.Store(int64(2 * time.Hour))
		n.StartAll()
		simulation.Pass(20 * time.Second)
		n.Nodes[0].Ahead.Store(0)
		simulation.Pass(2 * time.Minute)
		n.Nodes[2].Stop()
		n.Nodes[3].Stop()
		simulation.Pass(signingBound)
		wantCheck(n, n.Nodes[0], "quorum_reached", health.Failing)
	})
}

// Node 3 is 5% off for one of two pairs, which costs that pair its quorum because node 2 is down.
func TestOutlierWarnsBeforeItsPeersDo(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		q := newQuotes(n)
		n.Nodes[2].Behaviour = simulation.Dead
		n.StartAll()
		simulation.Pass(5 * time.Minute)
		n.NextRound()
		simulation.Pass(5 * time.Second)
		q[3][1].Store(3150)
		peer, outlier, name := n.Nodes[0], n.Nodes[3], n.Nodes[3].Signer().Short()
		simulation.Pass(3*healthRound + checkDelay) // an attempt waits for node 2 until it ends
		wantCheck(n, outlier, "own_prices", health.Warning, "outliers", "ETH-USD")
		wantCheck(n, peer, "safety_margin", health.OK)
		simulation.Pass(healthRound)
		wantCheck(n, peer, "safety_margin", health.Warning, name+" is an outlier (ETH-USD is 5.00% above")
		wantCheck(n, peer, "quorum_reached", health.Warning, "1 of 2 pairs (ETH-USD)")
		if got := gauge(n, peer, "member_deviation_ratio", name); got != 0.05 {
			t.Errorf("got a deviation of %v, want 0.05", got)
		}
	})
}

func TestTieBlamesNobody(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		q := newQuotes(n)
		q[2][1].Store(2850)
		q[3][1].Store(2850)
		n.StartAll()
		simulation.Pass(3 * time.Minute)
		texts := []string{"2 of the required 3", "on ETH-USD", "no majority: 2850 from", "versus 3000 from"}
		wantMargin(n, -1, texts...)
		for _, member := range n.Nodes {
			wantCheck(n, member, "quorum_reached", health.Warning, append(texts, member.Signer().Short())...)
			wantCheck(n, member, "safety_margin", health.OK)
			wantCheck(n, member, "own_prices", health.OK)
		}
	})
}

func TestParticipationCountsRoundsWithoutAPrice(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		newQuotes(n)
		n.StartAll()
		simulation.Pass(time.Minute + 5*time.Second)
		n.Nodes[2].Stop()
		n.Nodes[3].Stop()
		simulation.Pass(15*healthRound + 5*time.Second) // the last round is still open
		if got := gauge(n, n.Nodes[0], "member_participation_ratio", n.Nodes[3].Signer().Short()); got != 2.0/16 {
			t.Errorf("got a participation of %v after 14 missed rounds, want 2/16", got)
		}
	})
}

// An overloaded node observes a pair only in some rounds.
func TestOutlierWarnsAboutRarelyObservedPair(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		newQuotes(n)
		honest := n.Feed
		n.Feed = func(node int, round consensus.Round, pair price.Pair) string {
			if node != 3 || pair != "ETH-USD" {
				return honest(node, round, pair)
			}
			return map[bool]string{true: "3150"}[round/15%6 == 0]
		}
		n.StartAll()
		simulation.Pass(4 * time.Minute)
		wantCheck(n, n.Nodes[3], "own_prices", health.Warning, "outliers", "ETH-USD")
	})
}

// Node 2 restores the quorum. Node 3 follows during the same attempt, too late to observe.
func TestReturningMemberDoesNotLowerMargin(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		newQuotes(n)
		n.Settings.FetchPriceInterval = 3 * time.Minute
		n.StartAll()
		simulation.Pass(100 * time.Second)
		n.Nodes[2].Stop()
		n.Nodes[3].Stop()
		simulation.Pass(5*time.Minute + 22*time.Second)
		wantMargin(n, -1)
		n.Nodes[2].Start()
		simulation.Pass(12 * time.Second)
		n.Nodes[3].Start()
		for range 50 {
			simulation.Pass(time.Second)
			if margin := n.Nodes[0].Network().Margin; margin.Failures < 0 {
				t.Fatalf("got %+v although the price is signed, want at least 0", margin)
			}
		}
	})
}

// The others have found that no price is due, so the restarted node observes alone.
func TestRestartInQuietRoundBlamesNobody(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		q := newQuotes(n)
		n.Settings.FetchPriceInterval, n.Settings.DeviationThreshold = 3*time.Minute, 5_000
		n.StartAll()
		simulation.Pass(3*time.Minute + 40*time.Second)
		q[0][1].Store(3150)
		n.Nodes[0].Stop()
		n.Nodes[0].Start()
		simulation.Pass(100 * time.Second)
		wantMargin(n, 1)
	})
}

func TestOutlierOnSeveralPairsIsReportedForAll(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		q := newQuotes(n)
		q[3][0].Store(3150)
		q[3][1].Store(3150)
		n.StartAll()
		simulation.Pass(100 * time.Second)
		wantMargin(n, 0, "BTC-USD", "1 other pair")
		wantCheck(n, n.Nodes[0], "safety_margin", health.Warning, "BTC-USD", "1 other pair")
	})
}

// Nodes 0 and 1 find that no price is due, so only nodes 2 and 3 observe in a round's later attempts.
func TestTieInQuietMarketBlamesNobody(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		q := newQuotes(n)
		n.Settings.FetchPriceInterval, n.Settings.DeviationThreshold = 2*time.Minute, 5_000
		n.StartAll()
		simulation.Pass(3 * time.Minute)
		q[2][1].Store(3150)
		q[3][1].Store(3150)
		simulation.Pass(8*time.Minute + 30*time.Second)
		for _, member := range n.Nodes {
			wantCheck(n, member, "safety_margin", health.OK, "no majority")
		}
	})
}

// While node 1 is down, the two faulty nodes outnumber node 0.
func TestTieClearsEarlierOutlier(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		q := newQuotes(n)
		n.StartAll()
		simulation.Pass(65 * time.Second)
		q[2][1].Store(3150)
		q[3][1].Store(3150)
		n.Nodes[1].Stop()
		simulation.Pass(50 * time.Second)
		n.Nodes[1].Start()
		simulation.Pass(7 * healthRound)
		wantCheck(n, n.Nodes[0], "own_prices", health.OK)
	})
}
