//go:build slow

package faults_test

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// powerCycle crashes some members, and starts them again.
func (s *settlement) powerCycle(members ...*simulation.Node) {
	for _, member := range members {
		s.crash(member)
	}
	startEach(members)
}

// replaceDisk restarts a member with an empty data directory.
func (s *settlement) replaceDisk(member *simulation.Node) {
	member.Stop()
	if err := os.RemoveAll(member.Folder()); err != nil {
		s.T.Fatal(err)
	}
	member.Start()
}

func startEach(members []*simulation.Node) {
	for _, member := range members {
		member.Start()
	}
}

// passRounds waits until 5 s into a later round.
func (s *settlement) passRounds(count int) {
	for range count {
		s.NextRound()
	}
	simulation.Pass(5 * time.Second)
}

// wantExtraPrices checks in how many rounds each pair was signed after its first price.
func (s *settlement) wantExtraPrices(least, most int) {
	s.T.Helper()
	signed := map[price.Pair][]consensus.Round{}
	for _, member := range s.Nodes {
		for _, e := range member.Events(node.Certified) {
			for _, pair := range e.Certificate.Pairs {
				signed[pair] = append(signed[pair], e.Certificate.Round)
			}
		}
	}
	for _, pair := range s.Settings.Pairs {
		rounds := slices.Compact(slices.Sorted(slices.Values(signed[pair])))
		if extra := len(rounds) - 1; extra < least || extra > most {
			s.T.Errorf("%s was signed in rounds %v, want %d to %d after the first", pair, rounds, least, most)
		}
	}
}

func useTwentyPairs(n *simulation.Network) {
	n.SetPairs(19)
	n.Settings.Pairs = slices.Insert(n.Settings.Pairs, 0, "ETH-USD")
}

// Node 3 is down for good, and the price never moves.
func TestNewTradesBecomeFinalAfterUncleanStarts(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, c := range map[string]struct { //nolint:paralleltest // as above
		disturb func(*settlement)
		most    int // extra prices
	}{
		"three crash": {func(s *settlement) { s.powerCycle(s.Nodes[:3]...) }, 1},
		"two crash":   {func(s *settlement) { s.powerCycle(s.Nodes[:2]...) }, 1},
		"one crashes": {func(s *settlement) { s.powerCycle(s.Nodes[0]) }, 1},
		"one after another": {func(s *settlement) {
			for _, member := range s.Nodes[:3] {
				s.powerCycle(member)
				s.passRounds(3)
			}
		}, 3},
		"they return at different times": {func(s *settlement) {
			for _, member := range s.Nodes[:3] {
				s.crash(member)
			}
			for _, member := range s.Nodes[:3] {
				s.passRounds(2)
				member.Start()
			}
		}, 1},
		"they crash twice": {func(s *settlement) {
			s.powerCycle(s.Nodes[:3]...)
			s.passRounds(2)
			s.powerCycle(s.Nodes[:3]...)
		}, 2},
		"a clean restart precedes the quorum": {func(s *settlement) {
			s.Nodes[2].Stop()
			s.powerCycle(s.Nodes[:2]...)
			s.passRounds(2)
			s.StopAll()
			startEach(s.Nodes[:3])
		}, 1},
		"two lose their data directories": {func(s *settlement) {
			for _, member := range s.Nodes[:2] {
				s.replaceDisk(member)
				s.passRounds(3)
			}
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				n.Nodes[3].Behaviour = simulation.Dead
				s := newSettlement(n, useTwentyPairs)
				c.disturb(s)
				s.NextRound()
				s.tradeIn(s.NextRound()).wantFinal("a trade after the members are back")
				s.passRounds(4)
				s.wantExtraPrices(1, c.most)
			})
		})
	}
}

// Only a price from the round of the restart helps a trade in that round, so a member that found the price quiet in the
// first attempt has to observe again.
func TestTradeBecomesFinalInLongRoundOfRestart(t *testing.T) { //nolint:paralleltest // see simulation.Run
	crash := func(count int) func(*settlement) {
		return func(s *settlement) {
			for _, member := range s.Nodes[:count] {
				s.crash(member)
			}
			for _, member := range s.Nodes[:count] {
				simulation.Pass(100 * time.Second)
				member.Start()
			}
		}
	}
	for name, disturb := range map[string]func(*settlement){ //nolint:paralleltest // as above
		"two crash":   crash(2),
		"three crash": crash(3),
		"two crash, and the third returns a round later": func(s *settlement) {
			s.Nodes[2].Stop()
			s.powerCycle(s.Nodes[:2]...)
			s.passRounds(1)
			simulation.Pass(100 * time.Second)
			s.Nodes[2].Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				n.Nodes[3].Behaviour = simulation.Dead
				s := newSettlement(n, useDefaultRounds)
				s.passRounds(1)
				disturb(s)
				simulation.Pass(5 * time.Second)
				trade := &trade{settlement: s, at: time.Now()}
				trade.wantFinal("a trade in the round of the restart")

				observed := len(n.Nodes[2].Events(node.Observed))
				s.passRounds(2)
				if got := len(n.Nodes[2].Events(node.Observed)) - observed; got != 2 {
					n.T.Errorf("node 2 observed %d times in the next two rounds, want 2", got)
				}
				s.wantExtraPrices(1, 1)
			})
		})
	}
}

func TestFirstStartsAndCleanRestartsCostNoPrice(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		late := n.Nodes[3]
		n.Settings.MinimumSignerCount = 3
		late.Behaviour, n.Nodes[4].Behaviour = simulation.Dead, simulation.Dead
		s := newSettlement(n)
		late.Behaviour = simulation.Honest
		late.Start()
		s.passRounds(3)
		n.StopAll()
		n.StartAll()
		s.passRounds(3)
		s.wantExtraPrices(0, 0)
	})
}

// The extra price can't wait until a member is down, because it would come too late for the trades in that round.
func TestTradeBecomesFinalIfMemberGoesDownLater(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		s := newSettlement(n, useDefaultRounds)
		s.passRounds(1)
		s.powerCycle(n.Nodes[:3]...)
		s.passRounds(1)
		simulation.Pass(2 * time.Minute)
		n.Nodes[3].Stop()
		simulation.Pass(2 * time.Minute)
		trade := &trade{settlement: s, at: time.Now()}
		s.passRounds(1)
		trade.wantFinal("a trade after the member went down")
		s.wantExtraPrices(1, 1)
	})
}

// The other members find the price quiet. The one that crashed must agree while it can't propose another.
func TestMemberWithoutPricesExpectsNoExtraPrice(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithMarkets(t, func(n *simulation.Network, api *markets) {
		s, member := &settlement{Network: n}, n.Nodes[0]
		api.set("ACME", "down", 0)
		api.set("ETH", "down", 0)
		s.powerCycle(member)
		s.passRounds(8)
		wantCheck(n, member, "quorum_reached", health.OK)
		s.wantExtraPrices(0, 0)

		api.setAll(n, "open")
		s.passRounds(3)
		s.wantExtraPrices(1, 1)
	}, useHalfPercent)
}

func useHalfPercent(n *simulation.Network) { n.Settings.DeviationThreshold = 5_000 }

// A halted pair gets its extra price when its market opens.
func TestExtraPriceRaisesNoWarning(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for _, crashed := range []int{1, 4} { //nolint:paralleltest // as above
		t.Run(fmt.Sprint(crashed, " crash"), func(t *testing.T) {
			runWithMarkets(t, func(n *simulation.Network, api *markets) {
				s := &settlement{Network: n}
				api.set("ACME", "closed", 0, 1, 2, 3)
				n.NextRound()
				simulation.Pass(70 * time.Second)
				s.powerCycle(n.Nodes[:crashed]...)
				simulation.Pass(10 * time.Second)
				wantAlarms(n, n.Nodes, 11*time.Minute, "", nil)
				api.setAll(n, "open")
				wantAlarms(n, n.Nodes, 11*time.Minute, "", nil)
				s.wantExtraPrices(1, 1)
			}, useDefaultRounds, useHalfPercent)
		})
	}
}

// Node 3 may have a price from before the crash, which no later price rules out.
func TestEarlierTradeStaysOpenUntilMemberReturnsOrLeaves(t *testing.T) { //nolint:paralleltest // see simulation.Run
	plainList := func(*simulation.Network) {}
	rosterFile := func(n *simulation.Network) { distributeRoster(n, "") }
	for name, c := range map[string]struct { //nolint:paralleltest // as above
		roster func(*simulation.Network)
		end    func(*simulation.Network)
	}{
		"returns": {plainList, func(n *simulation.Network) {
			n.Nodes[3].Behaviour = simulation.Honest
			n.Nodes[3].Start()
		}},
		"leaves the roster file": {rosterFile, func(n *simulation.Network) {
			distributeRoster(n, "until="+time.Now().Add(time.Minute).UTC().Truncate(time.Minute).Format(time.RFC3339))
		}},
		"leaves a plain list": {plainList, func(n *simulation.Network) {
			n.StopAll()
			n.Settings.Signers = slices.DeleteFunc(slices.Clone(n.Settings.Signers), func(a signing.Address) bool {
				return a == n.Nodes[3].Signer()
			})
			n.StartAll()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				n.Nodes[3].Behaviour = simulation.Dead
				s := newSettlement(n, c.roster)
				earlier := s.tradeIn(s.NextRound())
				s.passRounds(1)
				s.powerCycle(n.Nodes[:3]...)
				s.tradeIn(s.NextRound()).wantFinal("a later trade")
				if earlier.poll(4*time.Minute) || earlier.final != 0 {
					n.T.Errorf("round %d is final for a time before the crash, while node 3 is down", earlier.final)
				}
				c.end(n)
				earlier.wantFinal("the earlier trade")
			})
		})
	}
}

// distributeRoster gives every node a roster file, with some attributes on the line of node 3.
func distributeRoster(n *simulation.Network, attributes string) {
	text := fmt.Sprintf("quorum=3\n%s\n%s\n%s\n%s %s\n",
		n.Nodes[0].Signer(), n.Nodes[1].Signer(), n.Nodes[2].Signer(), n.Nodes[3].Signer(), attributes)
	n.SetRoster(text)
	for _, member := range n.Nodes {
		member.CopyRoster(text)
	}
}

// In a short round, only the first few members get a turn, so the one that crashed may have to wait for several rounds.
func TestMemberWithoutTurnMissesNoRound(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 7, func(n *simulation.Network) {
		s := newSettlement(n, func(n *simulation.Network) { n.Settings.FetchPriceInterval = 3 * time.Second })
		for _, member := range n.Nodes {
			s.powerCycle(member)
			simulation.Pass(4 * time.Second) // until its first fetch
			wantAlarms(n, n.Nodes, 26*time.Second, "", nil)
			rounds, _ := member.Rounds(n.T.Context(), history.Query{Pair: "ETH-USD", Limit: 11})
			for _, round := range rounds {
				if p := round.Prices[0]; p.State == history.Missing {
					n.T.Errorf("node %d lists a round as missing, want it quiet or signed: %s", member.Number, p.Reason)
				}
			}
		}
		s.wantExtraPrices(len(n.Nodes), len(n.Nodes))
	})
}
