//go:build slow

package outages_test

import (
	"cmp"
	"context"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	roundLength    = 10 * time.Minute // the default, like all other intervals of the nodes and the relay
	relayHeartbeat = time.Hour

	weekendFeeds = `
sources:
  fx: {url: "%s", pair: EUR-USD, price: $.rate, halt_if: $.market != open}
pairs:
  EUR-USD: {sources: [fx]}
`
)

// Virtual time starts on Tuesday, November 10, 2009. The market is closed for 60 hours.
var (
	fridayEvening = time.Date(2009, time.November, 13, 20, 30, 0, 0, time.UTC)
	marketCloses  = time.Date(2009, time.November, 13, 21, 5, 0, 0, time.UTC)
	marketOpens   = time.Date(2009, time.November, 16, 9, 5, 0, 0, time.UTC)
	mondayMorning = time.Date(2009, time.November, 16, 9, 40, 0, 0, time.UTC)
)

func isClosed(at time.Time) bool { return at.After(marketCloses) && at.Before(marketOpens) }

// TestClosedWeekendPagesNobody takes four nodes and a relay from Friday to Monday in virtual time. The EUR-USD
// market closes for the weekend, while ETH-USD keeps trading. Afterward, promtool evaluates the alerting rules
// on the recorded metrics.
func TestClosedWeekendPagesNobody(t *testing.T) {
	if dir := os.Getenv(virtualTimeDir); dir != "" {
		runWeekend(t, filepath.Join(dir, "rules_test.json"))
		return
	}
	t.Parallel()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Fatalf("%v; scripts/alerts.sh installs the program", err)
	}
	dir := t.TempDir()
	copyFile(t, "prometheus/alerts.yml", dir)
	rerunInVirtualTime(t, dir)
	runPromtool(t, filepath.Join(dir, "rules_test.json"))
}

func runWeekend(t *testing.T, rulesTest string) {
	waitUntil(t, fridayEvening.Add(-2*roundLength))
	market := startMarket(t)
	n := startOracle(t, func(node string) string { return fmt.Sprintf(weekendFeeds, market.url+"/"+node) })
	waitUntil(t, fridayEvening)
	found := newFindings(t)
	scraper := startScraper(t, found, append(n.nodes, n.relay))

	// The second restart is later than GP_ARCHIVE after the last EUR-USD price.
	restarts := map[string]*service{"Sat 12:00": n.nodes[0], "Sun 23:00": n.nodes[1]}
	for round := fridayEvening; round.Before(mondayMorning); round = round.Add(roundLength) {
		waitUntil(t, round.Add(2*time.Minute))
		checkNodes(t, found, n, round)
		checkContract(t, found, n, round)
		restarted := restarts[day(round)]
		if restarted != nil {
			restarted.restart(t)
			n.relay.restart(t)
		}
		waitUntil(t, round.Add(roundLength-time.Second))
		requests := market.takeRequests()
		for _, node := range n.nodes {
			limit := 1
			if node == restarted {
				limit++ // a node fetches prices when it starts
			}
			if got := requests[node.name]; isClosed(round) && (got < 1 || got > limit) {
				found.add("requests to the closed market", "%s sent %d in one round, want %d", node.name, got, limit)
			}
		}
	}
	scraper.stop()
	scraper.writeRulesTest(t, rulesTest)
}

// checkNodes expects a price from this round for each pair, except that EUR-USD keeps Friday's last price
// while its market is closed.
func checkNodes(t *testing.T, found *findings, n *oracle, round time.Time) {
	for _, node := range n.nodes {
		var response struct {
			Pairs [2]struct {
				Pair      string
				RoundTime time.Time `json:"round_time"`
				Halted    bool
			}
		}
		must(t, request(t, http.MethodGet, node.url+"/v1/pairs", nil, &response))
		for _, got := range response.Pairs {
			wantRound, wantHalted := round, got.Pair == "EUR-USD" && isClosed(round)
			if wantHalted {
				wantRound = marketCloses.Truncate(roundLength)
			}
			if !got.RoundTime.Equal(wantRound) {
				found.add("latest "+got.Pair+" round", "%s has %s, want %s", node.name, day(got.RoundTime), day(wantRound))
			}
			if got.Halted != wantHalted {
				found.add(got.Pair+" halted", "%s reports %t, want %t", node.name, got.Halted, wantHalted)
			}
		}
	}
}

// checkContract expects ETH-USD to stay fresh, and EUR-USD to be the market's rate in each round. That includes
// the first round after the market opens.
func checkContract(t *testing.T, found *findings, n *oracle, round time.Time) {
	stored, err := n.contract.Newest(t.Context(), nil, []price.Pair{"ETH-USD", "EUR-USD"})
	must(t, err)
	if age := round.Sub(stored[0].Round); age > relayHeartbeat {
		found.add("on-chain ETH-USD", "it is %v behind, want at most %v", age, relayHeartbeat)
	}
	got := new(big.Rat).SetFrac(cmp.Or(stored[1].Price, new(big.Int)), big.NewInt(1e18)).FloatString(2)
	if want := rateAt(round); got != want {
		found.add("on-chain EUR-USD", "got %s, want %s", got, want)
	}
}

// rateAt returns the EUR-USD rate. While the market is open, it moves enough for the relay to push each round.
func rateAt(at time.Time) string {
	if isClosed(at) {
		at = marketCloses
	}
	return fmt.Sprintf("1.%02d", at.Sub(fridayEvening.Add(-time.Hour))/roundLength%100)
}

// market is a JSON API for EUR-USD. Each node requests its own path.
type market struct {
	url string

	mu       sync.Mutex // guards requests
	requests map[string]int
}

func startMarket(t *testing.T) *market {
	m := &market{requests: map[string]int{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.requests[r.URL.Path[1:]]++
		state := "open"
		if isClosed(time.Now()) {
			state = "closed"
		}
		fmt.Fprintf(w, `{"rate": %q, "market": %q}`, rateAt(time.Now()), state)
	}))
	t.Cleanup(server.Close)
	m.url = server.URL
	return m
}

// takeRequests returns the number of requests from each node since the previous call.
func (m *market) takeRequests() map[string]int {
	m.mu.Lock()
	defer m.mu.Unlock()
	requests := m.requests
	m.requests = map[string]int{}
	return requests
}

// findings reports only the first failure of each kind and a total, because a bug repeats in hundreds of rounds.
type findings struct {
	t *testing.T

	mu     sync.Mutex // guards counts
	counts map[string]int
}

func newFindings(t *testing.T) *findings {
	f := &findings{t: t, counts: map[string]int{}}
	t.Cleanup(func() {
		for kind, count := range f.counts {
			t.Logf("%s: %d failures in total", kind, count)
		}
	})
	return f
}

func (f *findings) add(kind, format string, a ...any) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.counts[kind]++; f.counts[kind] == 1 {
		f.t.Errorf("%s: %s: %s", day(time.Now()), kind, fmt.Sprintf(format, a...))
	}
}

func day(at time.Time) string { return at.UTC().Format("Mon 15:04") }

func waitUntil(t *testing.T, at time.Time) { global.Wait(t.Context(), time.Until(at)) }

// inBackground calls run in a goroutine. The returned function, or the end of the test, cancels it and waits.
func inBackground(t *testing.T, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}
