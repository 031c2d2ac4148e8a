package history_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/test/message"
)

// A round in which no price moved is not missing anything. A node whose prices differ from the others' still finds
// out.
func TestQuietRoundHoldsPriceAndTracksOwnOutliers(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	n.policy.DeviationThreshold, n.policy.Heartbeat = 5_000, time.Hour
	n.restart()
	h := n.history()
	n.add(t, h, first, n.all("3280.25")...)
	if latest, _ := h.Latest(eth, at(first, 3*interval+4*time.Second)); latest.Stale {
		t.Error("Stale = true before the next round's result is due, want false")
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
	const want = "0.5%…3280.25…08:00:00Z"
	if got.State != history.Quiet || !message.Mentions(got.Reason, want) || got.Held.String() != "3280.25" {
		t.Errorf("got state %s, held price %s and reason %q; want quiet, 3280.25 and %q",
			got.State, got.Held, got.Reason, want)
	}
	if h.LastRounds()[eth] != last {
		t.Errorf("last round %d, want %d", h.LastRounds()[eth], last)
	}
	if own := h.Own(); own.Rounds != 5 || own.Missing != 0 || own.Disagreements != 4 {
		t.Errorf("Own = %+v, want 5 rounds, none missing and 4 disagreements", own)
	}
	for after, stale := range map[time.Duration]bool{0: false, 3 * interval: false, 3*interval + 5*time.Second: true} {
		if latest, _ := h.Latest(eth, at(last, after)); latest.Stale != stale || latest.Price.String() != "3280.25" {
			t.Errorf("%s after the last round: got %s, stale %t; want 3280.25, stale %t",
				after, latest.Price, latest.Stale, stale)
		}
	}
	latest, _ := h.Latest(eth, at(last, 0))
	for after, stale := range map[time.Duration]bool{time.Hour + interval: false, time.Hour + 3*interval: true} {
		if history.LatestOf(&n.policy, latest.Proof, at(first, after)).Stale != stale {
			t.Errorf("stored price, %s after its round: Stale = %t, want %t", after, !stale, stale)
		}
	}
}
