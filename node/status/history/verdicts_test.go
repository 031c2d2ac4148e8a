package history_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/status/history"
)

// A slow engine reports an attempt late. Until then, the history has only the observations in the certificate.
func TestLateAttemptCorrectsVerdict(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	now := at(first, -interval)
	h := history.NewWithClock(n.policy, n.nodes[0], func() time.Time { return now })
	_, certificates := n.run(t, first, n.all("3000")[:3]...)
	n.restart()
	state, _ := n.run(t, first, n.all("3000")...)

	now = at(first, interval+9*time.Second)
	h.Certified(certificates)
	h.Verdicts(nil, now)
	h.Ended([]consensus.AttemptState{state})
	if v := h.Verdicts(nil, now)[1][0]; v.Round != first || v.Agreeing != 4 {
		t.Errorf("got %d agreeing members in round %d, want 4 in round %d", v.Agreeing, v.Round, first)
	}
}
