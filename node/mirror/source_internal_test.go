package mirror

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// serviceOf returns a mirror of the network with an empty database, and one source for each handler.
func serviceOf(t *testing.T, network *storetest.Network, handlers ...http.HandlerFunc) *service {
	t.Helper()
	prices, err := store.Open(t.Context(), "sqlite:"+filepath.Join(t.TempDir(), "copy.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prices.Close() })
	m := &mirror{policy: network.Policy, prices: prices}
	for _, handler := range handlers {
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		m.sources = append(m.sources, &source{name: server.URL, client: api.NewClient(server.URL)})
	}
	status := newStatus(slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	s := newService(m, status, new(config.Config))
	m.observer, s.timing.Interval = s, time.Minute
	return s
}

// rowAt returns a valid row whose round starts at the given offset from the current minute.
func rowAt(t *testing.T, network *storetest.Network, offset time.Duration) consensus.Row {
	t.Helper()
	round := consensus.Round(time.Now().Truncate(time.Minute).Add(offset).Unix())
	return storetest.Rows(network.Certify(t, round, 3000), network.Network)[0]
}

func pageOf(label, next string, rows ...consensus.Row) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"source": label, "next": next, "prices": append([]consensus.Row{}, rows...)})
	}
}

func TestMajorityOfSourcesDecidesWhetherPricesAreRecorded(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		sources string
		want    bool
	}{
		{"live replay", false},
		{"live empty", false},
		{"down empty", false},
		{"replay", true},
		{"replay down down", true},
		{"replay replay live", true},
	} {
		network := storetest.NewNetwork(t, "acme", 1, 1)
		row := rowAt(t, network, 0)
		kinds := map[string]http.HandlerFunc{
			"live": pageOf("", "", row), "replay": pageOf("replay", "", row), "empty": pageOf("replay", ""), "down": http.NotFound,
		}
		var handlers []http.HandlerFunc
		for kind := range strings.FieldsSeq(test.sources) {
			handlers = append(handlers, kinds[kind])
		}
		s := serviceOf(t, network, handlers...)
		for _, src := range s.mirror.sources {
			_, _ = s.mirror.copyAll(t.Context(), src) // fails if the source is down
		}
		if got := s.Recorded(); got != test.want {
			t.Errorf("with the sources %q, recorded is %t, want %t", test.sources, got, test.want)
		}
	}
}

// The tally's newest round is where the next poll starts.
func TestFutureRoundBecomesTheLatestOnlyOnceItHasStarted(t *testing.T) {
	t.Parallel()
	network := storetest.NewNetwork(t, "acme", 1, 1)
	current, future := rowAt(t, network, 0), rowAt(t, network, 50*time.Minute)
	s := serviceOf(t, network, pageOf("", "", future, current))
	for _, step := range []struct {
		skew time.Duration // stands in for the passage of time
		want consensus.Row
	}{{0, current}, {time.Hour, future}} {
		m, want := s.mirror, step.want.RoundTime.Time
		m.policy.ClockSkew = step.skew
		copied, err := m.scan(t.Context(), m.sources[0], span{})
		if err != nil || copied.total() != 2 || !copied.newest.Equal(want) {
			t.Errorf("skew %s: got %s up to %s (error: %v), want 2 rows up to %s", step.skew, &copied, copied.newest, err, want)
		}
		restarted := serviceOf(t, network)
		restarted.mirror = m
		if err := restarted.load(t.Context()); err != nil {
			t.Fatal(err)
		}
		for name, served := range map[string]*service{"running": s, "restarted": restarted} {
			if latest, _ := served.Latest(current.Pair); !latest.RoundTime.Equal(want) {
				t.Errorf("skew %s: the %s mirror's latest round is %s, want %s", step.skew, name, latest.RoundTime, want)
			}
		}
	}
}

func TestFirstPageIsRetriedOnlyAfterARateLimit(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		status  int
		media   string
		retried bool
	}{
		{http.StatusTooManyRequests, "application/problem+json", true},
		{http.StatusTooManyRequests, "application/json", true},
		{http.StatusTooManyRequests, "text/html", true},
		{http.StatusNotFound, "text/html", false},
		{http.StatusServiceUnavailable, "application/problem+json", false},
	} {
		t.Run(fmt.Sprint(test.status, test.media), func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			m := serviceOf(t, storetest.NewNetwork(t, "acme", 1, 1), func(w http.ResponseWriter, r *http.Request) {
				if requests.Add(1) > 1 {
					pageOf("", "")(w, r)
					return
				}
				w.Header().Set("Content-Type", test.media)
				w.WriteHeader(test.status)
				fmt.Fprint(w, `{"detail":"not now"}`)
			}).mirror
			if _, err := m.copyAll(t.Context(), m.sources[0]); (err == nil) != test.retried {
				t.Errorf("got the error %v after %d requests, want a retry: %t", err, requests.Load(), test.retried)
			}
		})
	}
}

func TestScanRejectsAnOversizedCursor(t *testing.T) {
	t.Parallel()
	m := serviceOf(t, storetest.NewNetwork(t, "acme", 1, 1), pageOf("", strings.Repeat("a", 2000))).mirror
	if _, err := m.copyAll(t.Context(), m.sources[0]); err == nil || !strings.Contains(err.Error(), "cursor is longer") {
		t.Errorf("got %v, want an error about the cursor's length", err)
	}
}
