//go:build slow

package faults_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// settlement is a network whose price moves only when a test says so. Each member has its own database, so it learns
// of a price only from its peers.
type settlement struct {
	*simulation.Network
	moves []consensus.Round // set before a round begins, and read while the test's goroutine sleeps
}

func newSettlement(n *simulation.Network, changes ...func(*simulation.Network)) *settlement {
	s := &settlement{Network: n}
	n.Log = slog.LevelError
	n.Settings.FetchPriceInterval, n.Settings.DeviationThreshold = 15*time.Second, 5_000
	n.Settings.SettlePeriod, n.Settings.FlushInterval = time.Second, 5*time.Second
	n.Feed = func(_ int, round consensus.Round, _ price.Pair) string {
		moves, _ := slices.BinarySearch(s.moves, round+1)
		return fmt.Sprint(3000 + 100*moves)
	}
	for _, member := range n.Nodes[1:] {
		member.UseOwnDatabase()
	}
	for _, change := range changes {
		change(n)
	}
	n.StartAll()
	simulation.Pass(40 * time.Second)
	return s
}

// move waits for the next round, in which the price moves.
func (s *settlement) move() consensus.Round {
	policy := s.Policy()
	s.moves = append(s.moves, policy.RoundAt(time.Now().Add(policy.Interval)))
	return s.NextRound()
}

// crash stops a member without leaving anything that only a clean shutdown writes.
func (s *settlement) crash(member *simulation.Node) {
	member.Stop()
	if err := os.RemoveAll(filepath.Join(member.Folder(), s.Settings.Network+".unsettled.json")); err != nil {
		s.T.Fatal(err)
	}
}

// holders returns the members that have a round's certificate.
func (s *settlement) holders(round consensus.Round) (numbers []int) {
	for _, member := range s.Nodes {
		if len(member.Certificates(round)) > 0 {
			numbers = append(numbers, member.Number)
		}
	}
	return numbers
}

// trade is a time at which clients settle, with the round of the first final answer that any member gave for it.
type trade struct {
	*settlement
	at    time.Time
	final consensus.Round
}

func (s *settlement) tradeIn(round consensus.Round) *trade {
	return &trade{settlement: s, at: round.Start().Add(7 * time.Second)}
}

// poll asks the running members until all their answers are final, and reports whether that happened within the limit.
// All final answers must be the same.
func (t *trade) poll(limit time.Duration) bool {
	t.T.Helper()
	for end := time.Now().Add(limit); time.Now().Before(end); simulation.Pass(2 * time.Second) {
		allFinal := true
		for _, member := range t.Nodes {
			if !member.Running() {
				continue
			}
			row, final, _, err := member.AnswerAt(t.T.Context(), "ETH-USD", t.at)
			if err != nil || !final {
				allFinal = false
				continue
			}
			if t.final != 0 && t.final != row.Round() {
				t.T.Fatalf("the final price at %d was that of round %d, but node %d now calls round %d final",
					t.at.Unix(), t.final, member.Number, row.Round())
			}
			t.final = row.Round()
		}
		if allFinal {
			return true
		}
	}
	return false
}

func (t *trade) wantFinal(situation string) {
	t.T.Helper()
	if !t.poll(4 * time.Minute) {
		t.T.Errorf("%s: the price at %d isn't final on every running member after 4 minutes", situation, t.at.Unix())
	}
}

// separate makes the members that have a round's certificate unreachable for the others.
func (s *settlement) separate(round consensus.Round) {
	holders := s.holders(round)
	s.Links.Cut(func(from, to int) bool { return slices.Contains(holders, from) != slices.Contains(holders, to) })
}

// Node 2 adds the last attestation, which never leaves it, and node 3 misses the round. Then the other three can reach
// each other, and none has the certificate. They are a quorum, but two of them have signed.
func TestPriceIsNotFinalWhileOneMemberMayHaveAnother(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, interrupt := range map[string]func(*settlement, *simulation.Node){ //nolint:paralleltest // as above
		"running":   func(*settlement, *simulation.Node) {},
		"restarted": func(_ *settlement, member *simulation.Node) { member.Stop() },
		"crashed":   (*settlement).crash,
	} {
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				s := newSettlement(n)
				n.Nodes[0].Late.Store(true)
				n.Nodes[1].Late.Store(true)
				n.Links.Cut(func(from, to int) bool { return from == 3 || to == 3 })
				round := s.move()
				simulation.Pass(2 * time.Second)
				n.Links.Cut(func(from, to int) bool { return from >= 2 || to == 3 })
				simulation.Pass(20 * time.Second)
				if holders := s.holders(round); !slices.Equal(holders, []int{2}) {
					n.T.Fatalf("nodes %v have the certificate, want only node 2", holders)
				}
				n.Nodes[2].Stop()
				n.Links.Cut(nil)
				for _, member := range n.Nodes[:2] {
					member.Late.Store(false)
					interrupt(s, member)
					member.Start()
				}

				trade := s.tradeIn(round)
				if trade.poll(150*time.Second) || trade.final != 0 {
					n.T.Errorf("round %d is final while the only holder of round %d is down", trade.final, round)
				}
				s.tradeIn(s.NextRound()).wantFinal("a later quiet round")
				n.StartAll()
				trade.wantFinal("after the holder's return")
				if trade.final != round {
					n.T.Errorf("the final price is from round %d, want %d", trade.final, round)
				}
			})
		})
	}
}

func TestQuietRoundsBecomeFinalWithOneOfFourDown(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		s := newSettlement(n)
		s.crash(n.Nodes[3])
		s.tradeIn(s.move()).wantFinal("a signed round")
		trade := s.tradeIn(s.NextRound())
		trade.wantFinal("a quiet round")

		n.StopAll()
		s.crash(n.Nodes[2])
		for _, member := range n.Nodes[:3] {
			member.Start()
		}
		trade.wantFinal("after two restarts and a crash")
		s.tradeIn(s.NextRound()).wantFinal("a quiet round after that")
	})
}

// Once the members have compared their journals, it no longer matters what they signed before a power failure.
func TestPastCrashesDoNotBlockFinalAnswers(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		s := newSettlement(n)
		for _, member := range n.Nodes {
			s.crash(member)
		}
		n.StartAll()
		s.tradeIn(s.NextRound()).wantFinal("with every member")
		s.crash(n.Nodes[3])
		s.tradeIn(s.NextRound()).wantFinal("with one member down")
	})
}

// A fault begins at each moment of a round's signing. The members that got the certificate then stay away for as long
// as the others need to make up their minds, which is the worst case.
func TestFinalPriceNeverChanges(t *testing.T) { //nolint:paralleltest // see simulation.Run
	const signing = 300 * time.Millisecond // by then, nearly every round has its certificate
	networks, seeds, step := finalityTrials()
	for _, network := range networks { //nolint:paralleltest // as above
		members, quorum := network[0], network[1]
		for seed := range seeds {
			t.Run(fmt.Sprintf("%d of %d, seed %d", quorum, members, seed), func(t *testing.T) {
				simulation.Run(t, members, func(n *simulation.Network) {
					n.Settings.MinimumSignerCount = quorum
					n.Links.Seed(seed)
					s, random := newSettlement(n), rand.New(rand.NewPCG(seed, uint64(members*quorum)))
					var holders []int
					for delay := step; delay <= signing; delay += step {
						holders = append(holders, s.tryFault(random, delay))
					}
					n.T.Logf("members with the certificate in each trial: %v", holders)
				})
			})
		}
	}
}

// tryFault disturbs one round after the delay, and returns how many members got its certificate.
func (s *settlement) tryFault(random *rand.Rand, delay time.Duration) (holders int) {
	round := s.move()
	trade := s.tradeIn(round)
	simulation.Pass(delay)

	// Too few members can still send for all to get the certificate. The others are mute, and some are also deaf.
	order := random.Perm(len(s.Nodes))
	mute := order[s.Settings.MinimumSignerCount-1:]
	deaf := mute[:random.IntN(len(mute))]
	s.Links.Cut(func(from, to int) bool { return slices.Contains(mute, from) || slices.Contains(deaf, to) })
	simulation.Pass(time.Duration(random.IntN(300)) * time.Millisecond)
	for _, member := range s.Nodes {
		switch random.IntN(8) {
		case 0:
			member.Stop()
		case 1:
			s.crash(member)
		}
	}
	simulation.Pass(20 * time.Second) // signatures that arrive now are too late

	holders = len(s.holders(round))
	s.separate(round)
	s.StartAll()
	trade.poll(80 * time.Second)
	s.Links.Cut(nil)
	trade.wantFinal(fmt.Sprint("after a fault at ", delay))
	return holders
}

// One member restarts with a longer interval before the others, which go on signing rounds within its round.
func TestPriceIsNotFinalInRoundOfNewLength(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		s := newSettlement(n)
		early := n.Nodes[3]
		const longer = 2 * time.Minute
		simulation.Pass(time.Until(time.Now().Truncate(longer).Add(longer - 20*time.Second)))
		s.move()
		s.move() // begins the long round
		simulation.Pass(10 * time.Second)
		early.Stop()
		early.Overrides = append(early.Overrides, func(c *config.Config) { c.FetchPriceInterval = longer })
		early.Start()
		s.tradeIn(s.move()).wantFinal("with two intervals")
	})
}
