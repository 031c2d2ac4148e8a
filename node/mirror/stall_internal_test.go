package mirror

import (
	"encoding/json"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestMirrorIsStalledOnlyIfNothingExplainsItsNewestPrice(t *testing.T) {
	t.Parallel()
	now := time.Now().Truncate(time.Second)
	old, older := now.Add(-time.Hour), now.Add(-48*time.Hour)
	type sources = []http.HandlerFunc
	type rounds = map[price.Pair]time.Time
	var (
		quiet  = pairReport(old, false, false)
		halted = pairReport(old, true, true)
		frozen = pairReport(old, true, false)
		ahead  = pairReport(now, false, false)
		empty  = func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte("{}"))
		}
		down = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }
	)
	for name, test := range map[string]struct {
		stored  rounds
		sources sources
		want    float64
	}{
		"current":                           {rounds{"ETH-USD": now}, sources{ahead}, 0},
		"backfill has yet to reach a pair":  {rounds{"ETH-USD": now, "BTC-USD": older}, sources{ahead}, 0},
		"quiet pair without --heartbeat":    {rounds{"ETH-USD": old}, sources{quiet}, 0},
		"halt":                              {rounds{"ETH-USD": old}, sources{halted}, 0},
		"halt, one of two sources down":     {rounds{"ETH-USD": old}, sources{halted, down}, 0},
		"halt, and a retired pair":          {rounds{"ETH-USD": old, "OLD-USD": older}, sources{halted}, 0},
		"halt before the first price":       {nil, sources{halted}, 0},
		"frozen source":                     {rounds{"ETH-USD": old}, sources{frozen}, 1},
		"source down":                       {rounds{"ETH-USD": old}, sources{down}, 1},
		"newer prices are not stored":       {rounds{"ETH-USD": old}, sources{ahead}, 1},
		"only one of three says quiet":      {rounds{"ETH-USD": old}, sources{quiet, frozen, frozen}, 1},
		"halt of only one of the two pairs": {rounds{"ETH-USD": old, "BTC-USD": old}, sources{halted}, 1},
		"halt of only the newer pair":       {rounds{"ETH-USD": old, "BTC-USD": older}, sources{halted}, 1},
		"empty source":                      {rounds{"ETH-USD": old}, sources{empty}, 1},
		"empty and frozen sources":          {rounds{"ETH-USD": old}, sources{empty, frozen}, 1},
		"no price":                          {nil, sources{ahead}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := serviceOf(t, storetest.NewNetwork(t, "acme", 1, 1), test.sources...)
			for pair, round := range test.stored {
				s.advance(&consensus.Row{Pair: pair, RoundTime: consensus.Time{Time: round}})
			}
			if got := queryStalled(t, s); got != test.want {
				t.Errorf("gossip_price_mirror_stalled = %v, want %v", got, test.want)
			}
		})
	}
}

// A database or a file can't report a halt, so an old price proves nothing.
func TestMirrorOfADatabaseIsStalledOnlyWhileItCannotCopy(t *testing.T) {
	t.Parallel()
	s := serviceOf(t, storetest.NewNetwork(t, "acme", 1, 1))
	src := &source{name: "sqlite:prices.db"}
	s.mirror.sources = []*source{src}
	s.advance(&consensus.Row{Pair: "ETH-USD", RoundTime: consensus.Time{Time: time.Now().Add(-time.Hour)}})
	if got := queryStalled(t, s); got != 0 {
		t.Errorf("gossip_price_mirror_stalled = %v while the source is readable, want 0", got)
	}
	s.polled(src, errors.New("disk I/O error"))
	if got := queryStalled(t, s); got != 1 {
		t.Errorf("gossip_price_mirror_stalled = %v while the source is unreadable, want 1", got)
	}
}

// queryStalled queries the sources, and returns the value of gossip_price_mirror_stalled.
func queryStalled(t *testing.T, s *service) float64 {
	t.Helper()
	s.mirror.policy.Dated = roster.Plain(nil, 3)
	s.querySources(t.Context())
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.stalled)
	families, err := registry.Gather()
	if err != nil || len(families) != 1 || families[0].GetName() != "gossip_price_mirror_stalled" {
		t.Fatalf("got %v and the error %v, want gossip_price_mirror_stalled", families, err)
	}
	return families[0].GetMetric()[0].GetGauge().GetValue()
}

// pairReport returns a source with the given state of ETH-USD. Its only other pair, BTC-USD, is current.
func pairReport(round time.Time, stale, halted bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/halts" && halted {
			haltReport("ETH-USD")(w, r)
			return
		}
		if r.URL.Path != "/v1/pairs" {
			haltReport()(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(api.Pairs{Pairs: []api.Pair{
			{Pair: "BTC-USD", RoundTime: consensus.Time{Time: time.Now()}, Stale: new(false)},
			{Pair: "ETH-USD", RoundTime: consensus.Time{Time: round}, Stale: &stale, Halted: halted},
		}})
	}
}
