package watch_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ethereum/go-ethereum/common/math"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/admin"
	"github.com/gossip-price/gossip-price/node/watch"
	"github.com/gossip-price/gossip-price/test/message"
)

// These tests watch another oracle's feed. Package relay has those with our contract, nodes and relay.

const feedsFile = `
sources:
  api: {url: "https://api.test/", pair: ETH-USD, price: $.price, halt_if: $.closed == true}
pairs:
  ETH-USD: {sources: [api], cap: 5000}
  AVG-USD: {average: ETH-USD, window: 1h}`

// world is a chain with 2-second blocks and one feed with 8 decimals, and a market.
type world struct {
	*watch.Watcher
	t *testing.T

	mu        sync.Mutex
	answer    int64
	updatedAt time.Time
	market    string
}

func with(t *testing.T, pair price.Pair, test func(*world)) {
	t.Helper()
	settings := map[string]string{"GP_PAIRS": "ETH-USD,AVG-USD", "GP_FETCHPRICEINTERVAL": "15s"}
	withSettings(t, settings, feedsFile, []price.Pair{pair}, test)
}

// withSettings watches the same feed for each pair.
func withSettings(t *testing.T, settings map[string]string, feedsFile string, pairs []price.Pair, test func(*world)) {
	t.Helper()
	var feeds []watch.Feed
	for _, pair := range pairs {
		feeds = append(feeds, watch.Feed{Pair: pair, Address: signing.Address{1}})
	}
	path := filepath.Join(t.TempDir(), "feeds.yaml")
	cfg, err := config.Parse(settings)
	for _, err := range []error{err, os.WriteFile(path, []byte(feedsFile), 0o600), cfg.ReadFeeds(path)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t}
		w.push(4000)
		w.trade(4000)
		market := fetch.Market(cfg, time.Now, nil).Config
		market.Transport = w
		w.Watcher = watch.New(watch.Options{
			Policy: node.Policy(cfg), Relay: config.Relay{Threshold: 5000, Heartbeat: time.Hour}, Market: source.New(market),
			Chain:  admin.Reader{RPC: "https://rpc.test", Connections: []evmrpc.Connection{evmrpc.Post(w.serveRPC)}},
			Others: feeds,
		})
		if len(w.Ready()) == 0 {
			t.Error("the watcher is ready before its first poll")
		}
		go w.Run(t.Context(), func(*watch.Report) bool { return true })
		w.expect(time.Minute, health.OK, global.Plural(len(pairs), "feed")+" within the limits")
		test(w)
	})
}

func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) push(usd int64) { w.set(func() { w.answer, w.updatedAt = usd*1e8, time.Now() }) }
func (w *world) trade(usd int64) {
	w.set(func() { w.market = fmt.Sprintf(`{"price": %d, "closed": false}`, usd) })
}
func (w *world) halt() { w.set(func() { w.market = `{"price": 1, "closed": true}` }) }

func (w *world) RoundTrip(*http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	w.set(func() { _, _ = response.WriteString(w.market) })
	return response.Result(), nil
}

func (w *world) serveRPC(_ context.Context, request []byte) (int, []byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	word := func(n int64) string { return fmt.Sprintf("%064x", math.U256(big.NewInt(n))) }
	var result any = "0x1" // the chain's ID
	switch now := time.Now().Unix(); {
	case strings.Contains(string(request), "eth_getBlock"):
		number := now / 2
		if _, hex, isNumbered := strings.Cut(string(request), `["0x`); isNumbered {
			_, _ = fmt.Sscanf(hex, "%x", &number)
		}
		result = map[string]string{"number": fmt.Sprintf("%#x", number), "timestamp": fmt.Sprintf("%#x", number*2)}
	case strings.Contains(string(request), "0x313ce567"): // the selector of decimals
		result = "0x" + word(8)
	case strings.Contains(string(request), "0xfeaf968c"): // the selector of latestRoundData
		result = "0x" + word(1) + word(w.answer) + word(0) + word(w.updatedAt.Unix()) + word(1)
	}
	body, err := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "result": result})
	return http.StatusOK, body, err
}

// expect checks the prices check after some time.
func (w *world) expect(after time.Duration, state health.State, detail string) {
	w.t.Helper()
	global.Wait(w.t.Context(), after)
	synctest.Wait()
	if got := w.Checks()[1]; got.State != state || !message.Mentions(got.Detail, detail) {
		w.t.Errorf("after %s more: got %s (%s), want %s (%s)", after, got.State, got.Detail, state, detail)
	}
}

func TestPriceMayLagButNotStayAway(t *testing.T) {
	t.Parallel()
	with(t, "ETH-USD", func(w *world) {
		w.trade(3945) // within 1.5%
		w.expect(5*time.Minute, health.OK, "")
		w.trade(3000)
		w.expect(40*time.Second, health.OK, "")
		w.expect(5*time.Second, health.Failing, "4000…3000…too far…1.5%…40s")
		w.push(3000)
		w.expect(5*time.Second, health.OK, "")
	})
}

// The API has no batch request, so each poll can query it for only some of the pairs.
func TestDefaultRoundsWithAThresholdAndTwentyPairs(t *testing.T) {
	t.Parallel()
	var names []string
	var pairs []price.Pair
	for i := range 20 {
		names = append(names, fmt.Sprintf("COIN%d-USD", i))
		pairs = append(pairs, price.Pair(names[i]))
	}
	settings := map[string]string{
		"GP_PAIRS": strings.Join(names, ","), "GP_DEVIATIONTHRESHOLD": "2%", "GP_HEARTBEAT": "6h", "GP_SOURCES": "api", "GP_FEEDS": "-",
	}
	withSettings(t, settings, `sources: {api: {url: "https://api.test/{BASE}/{QUOTE}", price: $.price}}`, pairs, func(w *world) {
		w.trade(3900) // within the threshold plus GP_MAXDEVIATION
		w.expect(2*time.Hour-time.Minute, health.OK, "20 feeds")
		for usd := int64(3900); usd > 3000; usd -= 20 { // a crash, with a push every ten minutes
			if w.trade(usd); usd%200 == 100 {
				w.push(usd)
			}
			w.expect(time.Minute, health.OK, "20 feeds")
		}
		w.trade(2500)
		w.expect(14*time.Minute, health.Failing, "too far…and 17 more")
	})
}

func TestPriceGetsTooOldByTheWallClock(t *testing.T) {
	t.Parallel()
	for _, pair := range []price.Pair{"ETH-USD", "AVG-USD"} {
		with(t, pair, func(w *world) {
			w.expect(59*time.Minute+40*time.Second, health.OK, "")
			w.expect(5*time.Second, health.Failing, "too old")
		})
	}
}

func TestAverageIsNotComparedWithTheMarket(t *testing.T) {
	t.Parallel()
	with(t, "AVG-USD", func(w *world) {
		w.trade(2000)
		w.expect(10*time.Minute, health.OK, "")
	})
}

func TestCapAppliesAsOnANode(t *testing.T) {
	t.Parallel()
	with(t, "ETH-USD", func(w *world) {
		w.trade(6000)
		w.push(5000)
		w.expect(5*time.Minute, health.OK, "")
		w.push(6000)
		w.expect(30*time.Second, health.Failing, "6000…5000…too far")
	})
}

func TestHaltExcusesOnlyTheAgeOfAGoodPrice(t *testing.T) {
	t.Parallel()
	with(t, "ETH-USD", func(w *world) {
		w.halt()
		w.expect(2*time.Hour, health.OK, "ETH-USD…halted")
		w.trade(4000)
		w.expect(30*time.Second, health.OK, "")
		w.expect(30*time.Second, health.Failing, "too old")
		w.halt()
		w.expect(time.Minute, health.Failing, "too old")
		w.push(5500)
		w.expect(time.Minute, health.Failing, "too far")
		w.push(4001)
		w.expect(time.Minute, health.OK, "halted")
	})
}

// The market may have moved while the sources were down, so a price that matched it before then proves nothing.
func TestHaltAfterAnOutageIsNoEvidence(t *testing.T) {
	t.Parallel()
	with(t, "ETH-USD", func(w *world) {
		w.halt()
		w.expect(time.Hour, health.OK, "halted")
		w.set(func() { w.market = "{}" })
		w.expect(20*time.Second, health.Warning, "can't tell")
		w.halt()
		w.expect(time.Minute, health.OK, "halted")
		w.set(func() { w.market = "{}" })
		w.expect(10*time.Minute, health.Failing, "too old")
		w.halt()
		w.expect(10*time.Minute, health.Failing, "can't tell…last price is unknown")
	})
}

func TestAverageMayRefillItsWindowAfterAHalt(t *testing.T) {
	t.Parallel()
	with(t, "AVG-USD", func(w *world) {
		w.halt()
		w.expect(2*time.Hour, health.OK, "halted")
		w.trade(4000)
		w.expect(time.Hour, health.OK, "")
		w.expect(time.Minute, health.Failing, "too old")
	})
}

func TestInvalidAnswerFails(t *testing.T) {
	t.Parallel()
	with(t, "ETH-USD", func(w *world) {
		for _, usd := range []int64{0, -4000} {
			w.push(usd)
			w.expect(5*time.Second, health.Failing, "no valid price")
		}
		w.set(func() { w.answer, w.updatedAt = 4000e8, time.Now().Add(time.Hour) })
		w.expect(5*time.Second, health.Failing, "no valid price")
	})
}

func TestMissingEvidenceIsNeverHealthy(t *testing.T) {
	t.Parallel()
	with(t, "ETH-USD", func(w *world) {
		w.set(func() { w.market = "{}" })
		w.expect(5*time.Second, health.Warning, "can't tell…no market price…api")
		w.expect(time.Minute, health.Failing, "can't tell")
		w.trade(3000) // it may have moved only just now
		w.expect(10*time.Second, health.Failing, "can't tell…may lag")
		w.expect(40*time.Second, health.Failing, "too far")
		w.set(func() { w.market = "{}" }) // a known fault gets no new patience
		w.expect(5*time.Second, health.Failing, "can't tell")
	})
}

func TestMetricsAreDocumented(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	with(t, "ETH-USD", func(w *world) {
		w.trade(3000)
		w.expect(time.Minute, health.Failing, "too far")
		registry := prometheus.NewRegistry()
		registry.MustRegister(prometheus.CollectorFunc(w.Collect))
		families, err := registry.Gather()
		var got []string
		for _, f := range families {
			for _, m := range f.GetMetric() {
				got = append(got, fmt.Sprint(strings.TrimPrefix(f.GetName(), "gossip_price_watch_"), "=", m.GetGauge().GetValue()))
			}
			if !strings.Contains(string(manual), "`"+f.GetName()+"`") {
				w.t.Errorf("metrics.md doesn't list %s", f.GetName())
			}
		}
		if want := "[age_seconds=120 check=0 check=2 failing=1 market_price=3000 price=4000]"; err != nil || fmt.Sprint(got) != want {
			w.t.Errorf("got %v, %v; want %s", got, err, want)
		}
	})
}
