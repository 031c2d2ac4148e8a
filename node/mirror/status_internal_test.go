package mirror

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestPriceCheckNamesThePairsThatTheAPIMarksStale(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	for name, test := range map[string]struct {
		ages map[price.Pair]time.Duration
		want health.State
	}{
		"no price":      {nil, health.Failing},
		"all current":   {map[price.Pair]time.Duration{"ETH-USD": 0, "BTC-USD": time.Minute}, health.OK},
		"one stale":     {map[price.Pair]time.Duration{"ETH-USD": 0, "BTC-USD": time.Hour}, health.Warning},
		"several stale": {map[price.Pair]time.Duration{"ETH-USD": time.Hour, "BTC-USD": 0, "OLD-USD": year}, health.Warning},
		"all stale":     {map[price.Pair]time.Duration{"ETH-USD": time.Hour, "BTC-USD": time.Hour}, health.Warning},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			status := newStatus(slog.New(slog.DiscardHandler), prometheus.NewRegistry())
			s := newService(new(mirror), status, new(config.Config))
			s.timing.Interval = time.Minute
			for pair, age := range test.ages {
				s.advance(&consensus.Row{Pair: pair, RoundTime: consensus.Time{Time: time.Now().Add(-age)}})
			}
			checks := s.Checks()
			check := checks[slices.IndexFunc(checks, func(c health.Check) bool { return c.Name == "price" })]
			if check.State != test.want {
				t.Errorf("got state %s (%s), want %s", check.State, check.Detail, test.want)
			}
			for pair := range test.ages {
				latest, err := s.Latest(pair)
				if named := strings.Contains(check.Detail, string(pair)); err != nil || named != latest.Stale {
					t.Errorf("%q names %s: got %t, want %t (error: %v)", check.Detail, pair, named, latest.Stale, err)
				}
			}
		})
	}
}

func TestPriceCheckShortensALongListOfStalePairs(t *testing.T) {
	t.Parallel()
	var stale []string
	for i := range 10 {
		stale = append(stale, fmt.Sprintf("C%d-USD", i))
	}
	checks := newStatus(slog.New(slog.DiscardHandler), prometheus.NewRegistry()).checks(nil, time.Now(), stale)
	got := checks[len(checks)-1].Detail
	if !regexp.MustCompile(`C0-USD.*C1-USD.*C2-USD.*\b7\b`).MatchString(got) || strings.Count(got, "-USD") != 3 {
		t.Errorf("got %q, want the first three pairs and a count of the other 7", got)
	}
}

func TestMirrorPassesOnItsSourcesHalts(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(haltReport("EUR-USD"))
	defer node.Close()
	m := &mirror{sources: []*source{{name: "file"}, {name: "node", client: api.NewClient(node.URL)}}}
	m.policy.Dated, m.Expected = roster.Plain(nil, 3), []price.Pair{"EUR-USD"}
	s := newService(m, newStatus(slog.New(slog.DiscardHandler), prometheus.NewRegistry()), new(config.Config))
	s.timing.Interval = time.Minute
	s.advance(&consensus.Row{Pair: "EUR-USD", RoundTime: consensus.Time{Time: time.Now().Add(-48 * time.Hour)}})
	s.querySources(t.Context())
	if latest, err := s.Latest("EUR-USD"); err != nil || !latest.Halted || !latest.Stale {
		t.Errorf("got halted %t, stale %t and the error %v, want a halted and stale price", latest.Halted, latest.Stale, err)
	}
	for _, check := range s.Checks() {
		if check.State != health.OK {
			t.Errorf("got %+v, want every check to be ok", check)
		}
	}
}

// haltReport returns a source that reports the given pairs as halted.
func haltReport(pairs ...price.Pair) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(api.Halts{Pairs: pairs})
	}
}

// The guide recommends an alert on this series.
func TestPriceCheckMetricIsZeroOnlyWhileMostSourcesExplainAnOldPrice(t *testing.T) {
	t.Parallel()
	type sources = []http.HandlerFunc
	closed, open := haltReport("EUR-USD"), haltReport()
	down := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }
	for name, test := range map[string]struct {
		sources sources
		want    float64
	}{
		"halt":                     {sources{closed, closed, closed}, 0},
		"one of three is down":     {sources{closed, closed, down}, 0},
		"one of two is down":       {sources{closed, down}, 1},
		"all are down":             {sources{down, down, down}, 1},
		"reopened without a price": {sources{open, open, open}, 1},
		"only one reports a halt":  {sources{closed, open, open}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := serviceOf(t, storetest.NewNetwork(t, "acme", 1, 1), test.sources...)
			s.mirror.policy.Dated = roster.Plain(nil, 3)
			s.advance(&consensus.Row{Pair: "EUR-USD", RoundTime: consensus.Time{Time: time.Now().Add(-48 * time.Hour)}})
			s.halted = map[price.Pair]bool{"EUR-USD": true} // from an earlier query
			s.querySources(t.Context())
			registry := prometheus.NewRegistry()
			registry.MustRegister(checkCollector(s.Checks))
			families, err := registry.Gather()
			if err != nil || len(families) != 1 || families[0].GetName() != "gossip_price_mirror_check" {
				t.Fatalf("got %v and the error %v, want gossip_price_mirror_check", families, err)
			}
			states := map[string]float64{}
			for _, metric := range families[0].GetMetric() {
				states[metric.GetLabel()[0].GetValue()] = metric.GetGauge().GetValue()
			}
			if got, found := states["price"]; !found || got != test.want {
				t.Errorf("got the states %v, want %v for price", states, test.want)
			}
		})
	}
}

// The clients recognize a halt without a price by the words "is halted".
func TestMirrorReportsAHaltBeforeThePairsFirstPrice(t *testing.T) {
	t.Parallel()
	s := serviceOf(t, storetest.NewNetwork(t, "acme", 1, 1))
	s.halted = map[price.Pair]bool{"EUR-USD": true}
	s.filling = s.halted
	for pair, want := range map[price.Pair]bool{"EUR-USD": true, "ETH-USD": false} {
		latest, err := s.Latest(pair)
		saysHalted := strings.Contains(fmt.Sprint(err), " is halted")
		if !errors.Is(err, api.ErrNotFound) || saysHalted != want || latest.Halted != want || latest.Filling != want {
			t.Errorf("%s: got halted %t and the error %v, want not found and halted %t", pair, latest.Halted, err, want)
		}
	}
	s.advance(&consensus.Row{Pair: "ETH-USD", RoundTime: consensus.Time{Time: time.Now()}})
	if got, want := s.Pairs(), []price.Pair{"ETH-USD", "EUR-USD"}; !slices.Equal(got, want) {
		t.Errorf("got the pairs %v, want %v, so that /v1/halts lists EUR-USD", got, want)
	}
}

func TestPriceCheckNamesAPairOfTheDirectoryThatHasNoPrice(t *testing.T) {
	t.Parallel()
	m := &mirror{Options: Options{Expected: []price.Pair{"ACME-USD", "ETH-USD"}}}
	s := newService(m, newStatus(slog.New(slog.DiscardHandler), prometheus.NewRegistry()), new(config.Config))
	s.timing.Interval = time.Minute
	s.advance(&consensus.Row{Pair: "ETH-USD", RoundTime: consensus.Time{Time: time.Now()}})
	checks := s.Checks()
	check := checks[slices.IndexFunc(checks, func(c health.Check) bool { return c.Name == "price" })]
	namesPair := regexp.MustCompile(`ACME-USD.*no price`).MatchString(check.Detail)
	if check.State != health.Warning || !namesPair || strings.Contains(check.Detail, "ETH-USD") {
		t.Errorf("got %+v, want a warning that only ACME-USD has no price", check)
	}
}

func TestPriceCheckIgnoresOnlyRetiredPairs(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		listed []price.Pair
		uptime time.Duration
		want   health.State
	}{
		"retired":                  {[]price.Pair{"ETH-USD"}, time.Minute, health.OK},
		"still listed":             {[]price.Pair{"BTC-USD", "ETH-USD"}, time.Minute, health.Warning},
		"no list":                  {nil, time.Minute, health.Warning},
		"list of another network":  {[]price.Pair{"SOL-USD"}, time.Minute, health.Warning},
		"list older than the pair": {[]price.Pair{"ETH-USD"}, 2 * time.Hour, health.Warning},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			status := newStatus(slog.New(slog.DiscardHandler), prometheus.NewRegistry())
			s := newService(&mirror{Options: Options{Listed: test.listed}}, status, new(config.Config))
			s.timing.Interval, s.started = 10*time.Minute, time.Now().Add(-test.uptime)
			s.advance(&consensus.Row{Pair: "ETH-USD", RoundTime: consensus.Time{Time: time.Now()}})
			s.advance(&consensus.Row{Pair: "BTC-USD", RoundTime: consensus.Time{Time: time.Now().Add(-time.Hour)}})
			checks := s.Checks()
			check := checks[slices.IndexFunc(checks, func(c health.Check) bool { return c.Name == "price" })]
			if check.State != test.want {
				t.Errorf("got state %s (%s), want %s", check.State, check.Detail, test.want)
			}
			if latest, err := s.Latest("BTC-USD"); err != nil || !latest.Stale {
				t.Errorf("got stale %t and the error %v, want the last price, marked as stale", latest.Stale, err)
			}
		})
	}
}
