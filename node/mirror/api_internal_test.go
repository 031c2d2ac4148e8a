package mirror

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestOnlyTheContainingRoundIsFinal(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		spacing, given, sinceRow time.Duration
		want                     bool
	}{
		"every round signed":    {time.Minute, time.Minute, 59 * time.Second, true},
		"earlier round":         {time.Minute, time.Minute, time.Minute, false},
		"sparse rows":           {time.Hour, time.Minute, 20 * time.Second, true},
		"inferred interval":     {time.Hour, 0, 20 * time.Second, false},
		"start of the round":    {time.Hour, 0, 0, true},
		"interval raised since": {15 * time.Second, time.Minute, 20 * time.Second, false},
	} {
		network, rows := historyUntil(t, bubbleStart.Add(test.spacing), test.spacing, 3, 1)
		s := serviceOf(t, network)
		s.mirror.Pace.Interval, s.timing.Interval = test.given, test.spacing
		if _, err := s.mirror.prices.Insert(t.Context(), rows); err != nil {
			t.Fatal(err)
		}
		_, final, _, err := s.AnswerAt(t.Context(), rows[0].Pair, bubbleStart.Add(test.sinceRow))
		if err != nil || final != test.want {
			t.Errorf("%s: final = %t, %v; want %t", name, final, err, test.want)
		}
	}
}

// A relay that reads from the mirror adds this threshold to each difference.
func TestMirrorPassesOnItsSourcesThresholds(t *testing.T) {
	t.Parallel()
	network := storetest.NewNetwork(t, "acme", 1, 1)
	s := serviceOf(t, network, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/thresholds" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"default_ppm": 1000, "pairs_ppm": {"BTC-USD": 5000}}`)
	})
	s.timing.Heartbeat, s.mirror.policy.Dated = time.Hour, network.Policy.Members()
	expect := func(when string, eth, btc uint64) {
		t.Helper()
		if policy := s.Policy(); policy.Threshold("ETH-USD") != eth || policy.Threshold("BTC-USD") != btc {
			t.Errorf("%s: got %d and %v, want %d, and %d for BTC-USD", when, policy.DeviationThreshold, policy.Thresholds, eth, btc)
		}
	}
	expect("with only a heartbeat interval", 1_000_000, 1_000_000)
	s.cfg.DeviationThreshold = 2_000
	expect("with a setting", 2_000, 2_000)
	s.querySources(t.Context())
	expect("after the source responded", 1_000, 5_000)
}
