package history_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

// ahead is the round of a clock that is nine hours ahead.
const ahead = first + 9*60*60

func (n *network) historyAt(now *time.Time) *history.History {
	return history.NewWithClock(n.policy, n.nodes[0], func() time.Time { return *now })
}

// Attempts of a clock that was ahead neither stay on top of the list nor keep the memory for themselves.
func TestOwnClockWasAhead(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	now := at(ahead, 0)
	h := n.historyAt(&now)
	large := make([]price.Quote, 10_000)
	for range 40 { // more than fit
		now = now.Add(interval)
		h.Fetched(n.policy.AttemptAt(now), large)
	}
	now = at(first, 0)
	h.Fetched(consensus.Attempt{Round: first}, large)
	if rounds := h.Rounds(nil, history.Query{}, now); len(rounds) != 1 || rounds[0].Round != first {
		t.Errorf("%d rounds, want the running one alone", len(rounds))
	}
	if h.Bytes() > history.MaxBytes/10 {
		t.Errorf("one attempt takes %d bytes", h.Bytes())
	}
}

// A node that started with its clock ahead notices that no quorum confirms a price.
func TestStaleAfterClockWasAhead(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	n.policy.DeviationThreshold = 5_000
	n.policy.Heartbeat = time.Hour
	now := at(ahead, 0)
	h := n.historyAt(&now)
	h.Ended([]consensus.AttemptState{{
		Attempt: consensus.Attempt{Round: ahead},
		Quiet:   []consensus.Quiet{{Pair: eth, Quorum: true}},
	}})
	now = at(first, 0)
	n.add(t, h, first, n.all("3000")...)
	now = at(first, 4*interval)
	if latest, _ := h.Latest(eth, now); !latest.Stale {
		t.Error("the price is not stale after three rounds without a quorum")
	}
}

// Nodes on one machine share a clock, so a quorum can sign a round of the future.
func TestAllClocksWereAhead(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	now := at(ahead, 0)
	h := n.historyAt(&now)
	n.add(t, h, ahead, n.all("3000")...)
	now = at(first, 0)
	if h.LastRounds()[eth] == ahead {
		t.Error("a round of the future hides that there is no quorum")
	}
	n.restart()
	n.add(t, h, first, n.all("3100")...)
	if latest, _ := h.Latest(eth, now); latest.Price.String() != "3100" {
		t.Errorf("the latest price is %s, want 3100", latest.Price)
	}
	if rounds := h.Rounds(nil, history.Query{}, now); rounds[0].Round != first || h.LastRounds()[eth] != first {
		t.Errorf("the newest round is %d, want %d", rounds[0].Round, first)
	}
}

// A clock that is behind for a while costs no certificate, and lets no old price become the latest.
func TestClockWasBehind(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	_, old := n.run(t, first-7200, n.all("2900")...)
	now := at(first, 0)
	h := n.historyAt(&now)
	n.add(t, h, first, n.all("3000")...)
	now = at(first, -time.Hour)
	h.Certified(old)
	now = at(first, interval)
	if latest, _ := h.Latest(eth, now); latest.Price.String() != "3000" || h.NextCertified(first-1) != first {
		t.Errorf("the latest price is %s, the last certificate of %d", latest.Price, h.NextCertified(first-1))
	}
}

// With GP_DEVIATIONTHRESHOLD no certificate may come for a long time. A quiet round confirms the clock too.
func TestQuietAfterClocksWereAhead(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	n.policy.DeviationThreshold = 5_000
	n.policy.Heartbeat = 24 * time.Hour
	now := at(first, 0)
	h := n.historyAt(&now)
	n.add(t, h, first, n.all("3000")...)
	second := n.policy.RoundAt(at(first, interval))
	for _, round := range []consensus.Round{ahead, second} {
		now = at(round, interval)
		h.Ended([]consensus.AttemptState{{
			Attempt: consensus.Attempt{Round: round},
			Quiet:   []consensus.Quiet{{Pair: eth, Quorum: true}},
		}})
	}
	if last := h.LastRounds()[eth]; last != second {
		t.Errorf("the last round with a quorum is %d, want %d", last, second)
	}
	now = at(second, 4*interval)
	if latest, _ := h.Latest(eth, now); !latest.Stale {
		t.Error("the price is not stale after three rounds without a quorum")
	}
}
