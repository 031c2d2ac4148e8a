package history_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

// TestQuiet: a round in which no price moved lacks nothing, and a node that sees other prices than the rest still learns
// of it.
func TestQuiet(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	n.policy.DeviationThreshold, n.policy.Heartbeat = 5_000, time.Hour
	n.restart()
	h := n.history()
	n.add(t, h, first, n.all("3280.25")...)
	if latest, _ := h.Latest(eth, at(first, 3*interval+4*time.Second)); latest.Stale {
		t.Error("the price is stale before the next round can be known")
	}
	last := first
	for range 4 {
		last += consensus.Round(interval / time.Second)
		far := map[price.Pair]string{eth: "3350"}
		n.run(t, last, far, n.all("3281")[0], n.all("3282")[0], n.all("3283")[0])
		if _, err := n.engines[0].Step(at(last, interval), true); err != nil { // the attempt is over
			t.Fatal(err)
		}
		states := n.engines[0].Attempts()
		h.Ended(states[len(states)-1:])
	}
	got := h.Rounds(nil, history.Query{}, at(last, interval))[0].Prices[0]
	const want = "within 0.5% of the last signed price (3280.25 at 08:00:00Z)"
	if got.State != history.Quiet || got.Reason != want || got.Held.String() != "3280.25" {
		t.Errorf("%s, %s held: %s, want %s", got.State, got.Held, got.Reason, want)
	}
	if before, after := h.NextCertified(first-1), h.NextCertified(first); before != first || after != 0 {
		t.Errorf("rounds with certificates: %d, then %d", before, after)
	}
	if h.LastRounds()[eth] != last {
		t.Errorf("last round %d, want %d", h.LastRounds()[eth], last)
	}
	if own := h.Own(); own.Rounds != 5 || own.Missing != 0 || len(own.Far) != 1 || own.Disagreements != 4 {
		t.Errorf("own prices: %+v", own)
	}
	for after, stale := range map[time.Duration]bool{0: false, 3 * interval: false, 3*interval + 5*time.Second: true} {
		if latest, _ := h.Latest(eth, at(last, after)); latest.Stale != stale || latest.Price.String() != "3280.25" {
			t.Errorf("%s after the last round: %s, stale: %t", after, latest.Price, latest.Stale)
		}
	}
	latest, _ := h.Latest(eth, at(last, 0))
	for after, stale := range map[time.Duration]bool{time.Hour + interval: false, time.Hour + 3*interval: true} {
		if history.LatestOf(&n.policy, latest.Proof, at(first, after)).Stale != stale {
			t.Errorf("%s after its round a stored price is stale: %t", after, !stale)
		}
	}
}
