package mirror

import (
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
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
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
			s := newService(new(mirror), status, new(config.Config), store.Pace{})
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
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"pairs": ["EUR-USD"]}`)
	}))
	defer node.Close()
	m := &mirror{sources: []*source{{name: "file"}, {name: "node", client: api.NewClient(node.URL)}}}
	m.policy.Dated, m.expected = roster.Plain(nil, 3), []price.Pair{"EUR-USD"}
	s := newService(m, newStatus(slog.New(slog.DiscardHandler), prometheus.NewRegistry()), new(config.Config), store.Pace{})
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

func TestPriceCheckNamesAPairOfTheDirectoryThatHasNoPrice(t *testing.T) {
	t.Parallel()
	m := &mirror{expected: []price.Pair{"ACME-USD", "ETH-USD"}}
	s := newService(m, newStatus(slog.New(slog.DiscardHandler), prometheus.NewRegistry()), new(config.Config), store.Pace{})
	s.timing.Interval = time.Minute
	s.advance(&consensus.Row{Pair: "ETH-USD", RoundTime: consensus.Time{Time: time.Now()}})
	checks := s.Checks()
	check := checks[slices.IndexFunc(checks, func(c health.Check) bool { return c.Name == "price" })]
	namesPair := regexp.MustCompile(`ACME-USD.*no price`).MatchString(check.Detail)
	if check.State != health.Warning || !namesPair || strings.Contains(check.Detail, "ETH-USD") {
		t.Errorf("got %+v, want a warning that only ACME-USD has no price", check)
	}
}
