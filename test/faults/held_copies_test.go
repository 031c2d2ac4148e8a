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
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// These tests break a network across regions while its nodes hold their copies (section 5).

// prompt is the longest that a node may wait for a certificate. It allows for a stall and three requests.
const prompt = 3 * time.Second

// stallFree is enough for a round in one region, unless it has to stall first.
const stallFree = 200 * time.Millisecond

func claimToHearAll(status *wire.Status) { status.HearsAll = true }

// startHolding starts a network with 15-second rounds, unless setup changes them. It returns a second before a round.
func startHolding(n *simulation.Network, setup func(*simulation.Network)) {
	n.Log = slog.LevelError
	n.Settings.FetchPriceInterval = 15 * time.Second
	if setup != nil {
		setup(n)
	}
	n.StartAll()
	simulation.Pass(time.Minute)
	n.NextRound()
	simulation.Pass(n.Settings.FetchPriceInterval - time.Second)
}

// copiesInNextRound returns how many duplicates the honest nodes receive in one interval.
func copiesInNextRound(n *simulation.Network) int {
	before := duplicates(n)
	simulation.Pass(n.Settings.FetchPriceInterval)
	return duplicates(n) - before
}

// wantPromptRounds checks that all running, honest nodes get the certificates of the next rounds in time.
func wantPromptRounds(n *simulation.Network, rounds int, within time.Duration) {
	n.T.Helper()
	for i := range rounds {
		round := n.NextRound()
		simulation.Pass(within)
		for _, member := range n.Nodes {
			if member.Running() && member.Behaviour == simulation.Honest && len(member.Certificates(round)) == 0 {
				n.T.Errorf("node %d has no certificate %v into round %d after the fault", member.Number, within, i+1)
			}
		}
	}
}

func suddenCuts() map[string]func(from, to int) bool {
	return map[string]func(from, to int) bool{
		"one connection each": func(from, to int) bool { return from/2 == to/2 },
		"one direction":       func(from, to int) bool { return from != 1 && to == 0 },
		"one node has one":    func(from, to int) bool { return (from == 0 || to == 0) && from+to != 1 },
		"a star is left":      func(from, to int) bool { return from != 0 && to != 0 },
	}
}

func TestEveryNodeGetsPricesPromptlyAfterSilentCuts(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, c := range map[string]struct { //nolint:paralleltest // as above
		setup  func(*simulation.Network)
		within time.Duration
	}{
		"15-second rounds": {nil, prompt},
		"10-minute rounds": {func(n *simulation.Network) { n.Settings.FetchPriceInterval = 10 * time.Minute }, prompt},
		"skewed clocks": {func(n *simulation.Network) {
			n.Nodes[0].Ahead.Store(-int64(2 * time.Second))
			n.Nodes[2].Ahead.Store(int64(2 * time.Second))
		}, 2*time.Second + prompt},
		"a hung source": {func(n *simulation.Network) { n.Nodes[0].Late.Store(true) }, prompt},
		"one busy node": {func(n *simulation.Network) { n.Nodes[2].PerPrice.Store(int64(2 * time.Second)) }, 2 * prompt},
		"all nodes busy": {func(n *simulation.Network) {
			for _, member := range n.Nodes {
				member.PerPrice.Store(int64(2 * time.Second))
			}
		}, 14 * time.Second},
	} {
		for cutName, cut := range suddenCuts() {
			if name == "all nodes busy" && cutName == "a star is left" {
				continue // only the hub has a quorum of observations, and it forwards none (rule 6.2)
			}
			for _, size := range holdingSizes() {
				t.Run(fmt.Sprint(name, ", ", cutName, ", ", size), func(t *testing.T) {
					simulation.Run(t, size, func(n *simulation.Network) {
						startHolding(n, c.setup)
						n.Links.Cut(cut)
						wantPromptRounds(n, max(1, int(time.Minute/n.Settings.FetchPriceInterval)), c.within)
					})
				})
			}
		}
	}
}

// The proposer waits for the observation of the node that is cut off, so that node's first request comes too early.
func TestEveryNodeGetsPricesPromptlyAfterCutInLaterAttempt(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for cutOff := range 4 {
		simulation.Run(t, 4, func(n *simulation.Network) {
			var sourcesDown atomic.Bool
			n.Feed = func(int, consensus.Round, price.Pair) string {
				if sourcesDown.Load() {
					return ""
				}
				<-time.After(600 * time.Millisecond)
				return "3000"
			}
			n.Links.Near()
			startHolding(n, func(n *simulation.Network) { n.Settings.FetchPriceInterval = 90 * time.Second })
			sourcesDown.Store(true)
			round := n.NextRound()
			simulation.Pass(consensus.AttemptLength - time.Second)
			sourcesDown.Store(false)
			simulation.Pass(time.Second + 200*time.Millisecond) // the nodes are fetching
			peer := (cutOff + 1) % 4
			n.Links.Cut(func(from, to int) bool { return (from == cutOff || to == cutOff) && from != peer && to != peer })
			simulation.Pass(prompt)
			if len(n.Nodes[cutOff].Certificates(round)) == 0 {
				t.Errorf("node %d has no certificate %v after a cut in the second attempt", cutOff, prompt)
			}
		})
	}
}

// Neither rounds nor status heartbeats need copies, even if the members' clocks and sources aren't perfect.
func TestHealthyNetworkSendsNoCopies(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, setup := range map[string]func(*simulation.Network){ //nolint:paralleltest // as above
		"15-second rounds": nil,
		"10-minute rounds": func(n *simulation.Network) { n.Settings.FetchPriceInterval = 10 * time.Minute },
		"a slow clock":     func(n *simulation.Network) { n.Nodes[0].Ahead.Store(-int64(2 * time.Second)) },
		"a hung source":    func(n *simulation.Network) { n.Nodes[0].Late.Store(true) },
		"a quiet pair": func(n *simulation.Network) {
			n.SetPairs(2)
			n.Settings.DeviationThreshold = 5_000
			n.Feed = func(_ int, round consensus.Round, pair price.Pair) string {
				if pair == n.Settings.Pairs[0] {
					return "3000"
				}
				return fmt.Sprint(3000 + round%30*10)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 5, func(n *simulation.Network) {
				startHolding(n, setup)
				if copies := copiesInNextRound(n); copies > 0 {
					t.Errorf("got %d duplicates in a round, want none", copies)
				}
			})
		})
	}
}

// No certificate can tell a node that a round is quiet, so it needs the observations.
func TestQuietRoundsAndMovesReachEveryNodeAfterSilentCuts(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, cut := range suddenCuts() { //nolint:paralleltest // as above
		for _, quietRounds := range []int{0, 1} {
			t.Run(fmt.Sprint(name, "-", quietRounds), func(t *testing.T) {
				simulation.Run(t, 4, func(n *simulation.Network) {
					var quote atomic.Int64
					quote.Store(3000)
					n.Settings.DeviationThreshold = 5_000
					n.Feed = func(int, consensus.Round, price.Pair) string { return fmt.Sprint(quote.Load()) }
					startHolding(n, nil)
					n.Links.Cut(cut)
					for range quietRounds {
						round := n.NextRound()
						simulation.Pass(prompt)
						wantObservations(n, round)
					}
					quote.Store(3100)
					wantPromptRounds(n, 1, prompt)
				})
			})
		}
	}
}

// wantObservations checks that every node has all observations of a round's first attempt.
func wantObservations(n *simulation.Network, round consensus.Round) {
	n.T.Helper()
	for _, member := range n.Nodes {
		rounds, err := member.Rounds(n.T.Context(), history.Query{Round: &round})
		if err != nil || len(rounds) != 1 || len(rounds[0].Attempts[0].Observations) != len(n.Nodes) {
			n.T.Errorf("node %d: got %+v (error: %v), want a round with all observations", member.Number, rounds, err)
		}
	}
}

// A node must be able to do without a member that tells everyone that it is well connected.
func TestWithholdingOrLyingMemberDelaysNobodyForLong(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, isConnected := range map[string]bool{"withholds": true, "lies": false} { //nolint:paralleltest // as above
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				n.Nodes[3].Behaviour, n.Nodes[3].Claims = simulation.Withholding, claimToHearAll
				n.Links.Cut(func(from, to int) bool { return !isConnected && from+to == 3 && from*to == 0 })
				startHolding(n, nil)
				if copies := copiesInNextRound(n); !isConnected && copies == 0 {
					t.Error("got no duplicates, want nodes to forward for the member with a missing connection")
				}
				wantPromptRounds(n, 16, prompt)
			})
		})
	}
}

// Nodes forward everything while a joining member is connected, and hold copies again once all have the new roster.
func TestCopiesAreHeldBeforeAndAfterRosterChange(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		c := replacement()
		c.start(n)
		wantCopies := func(when string, want bool) {
			if copies := copiesInNextRound(n); (copies > 0) != want {
				t.Errorf("%s: got %d duplicates, want duplicates = %t", when, copies, want)
			}
		}
		wantCopies("before the change", false)
		c.announce(n)
		wantCopies("with a future member", true)
		simulation.Pass(time.Until(time.Now().Truncate(15 * time.Second).Add(14 * time.Second)))
		wantPromptRounds(n, 1, prompt)
		simulation.Pass(2 * time.Minute)
		n.Nodes[c.members-1].Stop()
		wantCopies("after the change", false)
	})
}

// The two ends of a dead connection miss each other's status heartbeats, until they tell the others to forward them.
func TestSilentCutRaisesNoAlarm(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for offset := time.Duration(0); offset < 15*time.Second; offset += 4 * time.Second {
		t.Run(offset.String(), func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				startHolding(n, nil)
				simulation.Pass(offset)
				n.Links.Cut(func(from, to int) bool { return from+to == 1 })
				for second := range 90 {
					simulation.Pass(time.Second)
					view := n.Nodes[0].Network()
					missedTwo := func(m members.Member) bool { return time.Since(m.LastHeard.Time) > 32*time.Second }
					if missed := slices.ContainsFunc(view.Members, missedTwo); missed || len(view.Problems) > 0 {
						n.T.Fatalf("after %d s: missed two heartbeats = %t, problems = %v; want neither", second, missed, view.Problems)
					}
				}
			})
		})
	}
}

// Forwarded status heartbeats must not convince the ends of a dead connection that they need no more copies.
func TestCopiesAreForwardedUntilDeadConnectionCloses(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Links.Near()
		startHolding(n, func(n *simulation.Network) { n.Settings.FetchPriceInterval = 3 * time.Second })
		n.Links.Cut(suddenCuts()["a star is left"])
		simulation.Pass(20 * time.Second)
		wantPromptRounds(n, 5, stallFree)
	})
}

// If the sources respond at the fetch deadline, a stall would use up the rest of a short round.
func TestLateObservationsAreNotHeld(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		for _, member := range n.Nodes {
			member.Late.Store(true)
		}
		startHolding(n, func(n *simulation.Network) { n.Settings.FetchPriceInterval = 2 * time.Second })
		n.Links.Cut(suddenCuts()["a star is left"])
		round := n.NextRound()
		for i := range 10 {
			next := n.NextRound()
			simulation.Pass(time.Second)
			if !anyCertificate(n, round) {
				n.T.Errorf("round %d after the cut has no certificate", i+1)
			}
			round = next
		}
	})
}

// A status heartbeat that waits in a dead connection isn't overtaken by a copy, so it arrives with an old timestamp.
func TestShortOutageIsNotMistakenForWrongClock(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for offset := time.Duration(0); offset < 15*time.Second; offset += 3 * time.Second {
		t.Run(offset.String(), func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				startHolding(n, nil)
				simulation.Pass(offset)
				end := time.Now().Add(10 * time.Second)
				n.Links.Cut(func(from, to int) bool { return from == 1 && to == 0 && time.Now().Before(end) })
				for second := range 45 {
					simulation.Pass(time.Second)
					if margin := n.Nodes[0].Network().Margin; strings.Contains(margin.Text, "clock") {
						n.T.Fatalf("after %d s: %s", second, margin.Text)
					}
				}
			})
		})
	}
}

// Both copies of a key change what they hear. The extra status heartbeats must neither put off the regular ones, nor
// keep them from being forwarded.
func TestEveryNodeFindsDuplicateKeyPromptly(t *testing.T) { //nolint:paralleltest // see simulation.Run
	var total time.Duration
	const trials = 5
	for trial := range trials {
		simulation.Run(t, 4, func(n *simulation.Network) {
			startHolding(n, nil)
			simulation.Pass(time.Duration(trial)*3*time.Second + 1500*time.Millisecond)
			clone, began := n.Nodes[3].Clone(), time.Now()
			clone.Start()
			defer clone.Stop()
			isUnaware := func(member *simulation.Node) bool {
				return !slices.ContainsFunc(member.Network().Problems, func(p health.Problem) bool {
					return p.Kind == health.DuplicateKey
				})
			}
			for time.Since(began) < time.Minute && slices.ContainsFunc(n.Nodes[:3], isUnaware) {
				simulation.Pass(time.Second)
			}
			total += time.Since(began)
		})
	}
	if mean := total / trials; mean > 16*time.Second {
		t.Errorf("all other members found the duplicate after %v on average, want at most 16s", mean)
	}
}
