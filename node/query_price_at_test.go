package node_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/simulation"
	"github.com/gossip-price/gossip-price/test/skip"
)

type answer struct {
	RoundTime    time.Time
	Stored       bool
	Final        bool
	PendingSince time.Time
}

// answerAt requests a node's ETH-USD price for a time within a round.
func answerAt(t *testing.T, n *simulation.Node, round consensus.Round) answer {
	t.Helper()
	row, final, since, err := n.AnswerAt(t.Context(), "ETH-USD", (round + 7).Start())
	check(t, err)
	return answer{RoundTime: row.RoundTime.Time, Stored: !row.CreatedTime.IsZero(), Final: final, PendingSince: since}
}

// wantFinal polls until the answer for a round is final, and checks which round it comes from.
func wantFinal(t *testing.T, n *simulation.Node, asked, want consensus.Round, within time.Duration) {
	t.Helper()
	got := answerAt(t, n, asked)
	for end := time.Now().Add(within); !got.Final && time.Now().Before(end); got = answerAt(t, n, asked) {
		pass(time.Second)
	}
	if !got.Final || !got.Stored || !got.RoundTime.Equal(want.Start()) {
		t.Errorf("got %+v, want a final, stored price from %s within %s", got, want.Start(), within)
	}
}

func wantNotFinal(t *testing.T, n *simulation.Node, asked consensus.Round, when string) {
	t.Helper()
	if got := answerAt(t, n, asked); got.Final {
		t.Errorf("%s: got %+v, want an answer that isn't final", when, got)
	}
}

// Two nodes miss a price. Catching up with each other proves nothing, because the other three are a quorum.
func TestMissedRoundIsNotFinalBeforeCatchUp(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 5, func(t *testing.T, s network) {
		s.Settings.DeviationThreshold = 5_000
		first, away := s.NextRound(), s.Nodes[0]
		s.Feed = func(_ int, round consensus.Round, _ price.Pair) string {
			if round > first {
				return "3300"
			}
			return "3200"
		}
		away.UseOwnDatabase()
		s.StartAll()
		pass(110 * time.Second)
		s.Links.Cut(func(from, to int) bool { return (from < 2) != (to < 2) })
		missed, quiet := s.NextRound(), s.NextRound()
		for range 10 {
			pass(30 * time.Second)
			wantNotFinal(t, away, quiet, "while cut off")
		}
		away.Stop()
		s.Links.Cut(nil)
		away.Start()
		wantFinal(t, away, quiet, missed, 2*time.Minute)
	})
}

func TestRoundTooOldForCatchUpIsNotFinal(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 4, func(t *testing.T, s network) {
		away := s.Nodes[3]
		away.UseOwnDatabase()
		s.runAfter(0, s.Nodes)
		s.runAfter(time.Hour, s.Nodes[:3])
		missed := s.Rows()[0].Round()
		s.StopAll()
		pass(29 * time.Hour)
		s.StartAll()
		for range 30 {
			pass(5 * time.Second)
			wantNotFinal(t, away, missed, "after 30 hours offline")
		}
	})
}

func TestPendingSinceIsTheOldestPendingRound(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 1, func(t *testing.T, s network) {
		first, n := s.NextRound(), s.Nodes[0]
		n.Start()
		pass(110 * time.Second)
		n.DatabaseDown.Store(true)
		oldest, newest := s.NextRound(), s.NextRound()
		pass(5 * time.Second)
		n.DatabaseDown.Store(false)
		for _, round := range []consensus.Round{first, oldest, newest} {
			if got := answerAt(t, n, round); !got.PendingSince.Equal(oldest.Start()) || got.Final != (round == first) {
				t.Errorf("got %+v, want it pending since %s, and final only if stored", got, oldest.Start())
			}
		}
		pass(100 * time.Second)
		if got := answerAt(t, n, oldest); !got.PendingSince.IsZero() || !got.Final {
			t.Errorf("got %+v, want a final price and nothing pending", got)
		}
	})
}

// Catching up with a peer that has just connected must not postpone the other witnesses.
func TestQuietRoundBecomesFinalDespiteFlappingPeer(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 5, func(t *testing.T, s network) {
		s.Settings.DeviationThreshold = 5000
		s.Feed = func(int, consensus.Round, price.Pair) string { return "3200" }
		s.NextRound()
		s.StartAll()
		pass(3 * time.Minute)
		quiet := s.NextRound()
		for range 5 {
			s.Nodes[4].Stop()
			pass(10 * time.Second)
			s.Nodes[4].Start()
			pass(35 * time.Second)
			if answerAt(t, s.Nodes[0], quiet).Final {
				return
			}
		}
		t.Errorf("the answer isn't final after %s, want about a minute", time.Since(quiet.Start()))
	})
}
