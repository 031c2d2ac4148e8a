package relay

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// fakeNode serves prices like a node, both from its latest-price endpoint and on its stream.
type fakeNode struct {
	latest       []consensus.Row
	stored       []consensus.Row
	streamed     []consensus.Row
	beforeLatest func() // may be nil
}

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v1/stream" {
		w.Header().Set("Content-Type", "Text/Event-Stream; charset=utf-8") // as a proxy may rewrite it
		for _, row := range n.streamed {
			data, _ := json.Marshal(row)
			fmt.Fprintf(w, "id: 1-1\nevent: certificate\ndata: %s\n\n", data)
		}
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		return
	}
	if r.URL.Path == "/v1/pairs" {
		var response api.Pairs
		for _, row := range n.latest {
			response.Pairs = append(response.Pairs, api.Pair{Pair: row.Pair, RoundTime: row.RoundTime, Stale: new(false)})
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(response)
		return
	}
	if r.URL.Path == "/v1/prices" {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"prices": n.stored})
		return
	}
	if n.beforeLatest != nil {
		n.beforeLatest()
	}
	for _, row := range n.latest {
		if string(row.Pair) == r.FormValue("pair") {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(map[string]any{"proof": row})
			return
		}
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(http.StatusNotFound)
	_, _ = io.WriteString(w, `{"status":404}`)
}

// followUntil has a relay without a chain follow a node until done returns true.
func followUntil(t *testing.T, node http.Handler, pairs []price.Pair, done func(r *Relay, log string) bool) {
	t.Helper()
	server := httptest.NewServer(node)
	defer server.Close()
	log := new(logBuffer)
	r := newOffline(Options{
		Relay:   config.Relay{Pairs: pairs, AllPairs: true},
		Log:     slog.New(slog.NewTextHandler(log, nil)),
		Metrics: prometheus.NewRegistry(),
	})
	terms := []contracts.Term{{Term: parseTerm(t, "3abcd")}}
	r.lanes[0].pretendSettings(contracts.Settings{Terms: terms, MaxAge: time.Hour})
	var follower sync.WaitGroup
	defer follower.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	follower.Go(func() { r.follow(ctx, api.NewClient(server.URL)) })
	for !done(r, log.String()) {
		if !global.Wait(ctx, 10*time.Millisecond) {
			t.Fatalf("the condition was not met within a minute:\n%s", log)
		}
	}
}

func hasPrice(r *Relay, pair price.Pair) bool {
	prices, _ := r.lanes[0].cache.Of(pair)
	return len(prices) > 0
}

func signedRow(t *testing.T, network string, pair price.Pair) consensus.Row {
	t.Helper()
	certificate := storetest.NewNetwork(t, network, 1, 1).Certify(t, 1000, 3000, pair)
	return signedBy(t, certificate.Row(network, pair), "abc")
}

func TestFollowReceivesLatestAndStreamedPrices(t *testing.T) {
	t.Parallel()
	node := &fakeNode{
		latest:   []consensus.Row{signedRow(t, "test", "BTC-USD")},
		streamed: []consensus.Row{signedRow(t, "other", "SOL-USD"), signedRow(t, "test", "ETH-USD")},
	}
	followUntil(t, node, []price.Pair{"BTC-USD", "ETH-USD"}, func(r *Relay, log string) bool {
		check := r.checkNodes()
		isOpen := check.State == health.OK && strings.Contains(check.Detail, "1 node")
		isOpen = isOpen && strings.Contains(log, "receiving prices from node")
		return isOpen && hasPrice(r, "BTC-USD") && hasPrice(r, "ETH-USD")
	})
}

// In a quiet market, the new signers' price may be the node's last for an hour.
func TestFollowFetchesAPriceAgainThatAForgedOneSuperseded(t *testing.T) {
	t.Parallel()
	network := storetest.NewNetwork(t, "test", 1, 1)
	rowAt := func(round consensus.Round, signers string) consensus.Row {
		return signedBy(t, network.Certify(t, round, 3000, "ETH-USD").Row("test", "ETH-USD"), signers)
	}
	node := &fakeNode{latest: []consensus.Row{rowAt(1000, "bcd")}, streamed: []consensus.Row{rowAt(2000, "abc")}}
	var isRevoked bool
	followUntil(t, node, []price.Pair{"ETH-USD"}, func(r *Relay, _ string) bool {
		prices, _ := r.lanes[0].cache.Of("ETH-USD")
		if !isRevoked && len(prices) == 2 {
			isRevoked, node.latest[0] = true, rowAt(1500, "cde")
			r.lanes[0].pretendSettings(contracts.Settings{Terms: []contracts.Term{{Term: parseTerm(t, "3cdef")}}, MaxAge: time.Hour})
		}
		return len(prices) == 1 && prices[0].Round() == 1500
	})
}

// An invalid price, such as an old one signed by a former member, must not block the other pairs.
func TestFollowReportsInvalidPriceAndKeepsOthers(t *testing.T) {
	t.Parallel()
	node := &fakeNode{latest: []consensus.Row{signedRow(t, "other", "BTC-USD"), signedRow(t, "test", "ETH-USD")}}
	followUntil(t, node, []price.Pair{"BTC-USD", "ETH-USD"}, func(r *Relay, log string) bool {
		isReported := strings.Contains(log, "cannot get prices from node") && strings.Contains(log, "the contract is for")
		isReported = isReported && r.checkNodes().State == health.Failing
		isReported = isReported && strings.Contains(r.checkNodes().Detail, "the contract is for")
		return isReported && r.streams.Load() == 0 && !hasPrice(r, "BTC-USD") && hasPrice(r, "ETH-USD")
	})
}

// Fetching 1,000 pairs one by one from a distant node would exceed the stream's idle timeout.
func TestFollowFetchesPairsConcurrently(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	enough := make(chan struct{})
	node := &fakeNode{beforeLatest: func() {
		if requests.Add(1) == maxFetches {
			close(enough)
		}
		select {
		case <-enough:
		case <-time.After(time.Minute):
		}
	}}
	followUntil(t, node, storetest.Pairs(100), func(r *Relay, _ string) bool { return r.streams.Load() == 1 })
}

// In a quiet market, the other pair's next price could be a day away.
func TestFollowNoticesAnotherPairBeforeItIsStreamed(t *testing.T) {
	t.Parallel()
	node := &fakeNode{latest: []consensus.Row{signedRow(t, "test", "ETH-USD"), signedRow(t, "test", "ACME-USD")}}
	followUntil(t, node, []price.Pair{"ETH-USD"}, func(r *Relay, _ string) bool { return r.snapshot().unpushed == "ACME-USD" })
}

func TestFollowRecallsValidPricesFromBeforeItStarted(t *testing.T) {
	t.Parallel()
	w, now := &world{t: t, network: storetest.NewNetwork(t, "test", 1, 1)}, time.Now()
	forged, dip := w.rowAt(now.Add(-time.Minute), "1", "ab"), w.rowAt(now.Add(-2*time.Minute), "2400", "abc")
	node := &fakeNode{latest: []consensus.Row{w.row("3000")}, stored: []consensus.Row{forged, dip}}
	followUntil(t, node, []price.Pair{"ETH-USD"}, func(r *Relay, _ string) bool {
		found := r.lanes[0].cache.Extremes("ETH-USD", time.Time{}, now, time.Time{})
		return len(found) > 0 && found[0].Price == dip.Price
	})
}

// A dip and a recovery are signed between two polls, and the relay must see both.
func TestFollowPollsIfAProxyHoldsOrThrottlesTheStream(t *testing.T) {
	t.Parallel()
	holdAfter := func(body string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			_, _ = io.WriteString(w, body)
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	}
	for name, stream := range map[string]http.HandlerFunc{
		"holds the headers":         func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"holds the body":            holdAfter(""),
		"holds the end of an event": holdAfter("id: 1-0\n\nid: 1-1\nevent: cert"),
		"throttles": func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusTooManyRequests)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, start := &world{t: t, network: storetest.NewNetwork(t, "test", 1, 1)}, time.Now()
			first := w.rowAt(start.Add(-3*time.Second), "3000", "abc")
			dip, last := w.rowAt(start.Add(-2*time.Second), "2400", "abc"), w.rowAt(start.Add(-time.Second), "3001", "abc")
			var node atomic.Pointer[fakeNode]
			node.Store(&fakeNode{latest: []consensus.Row{first}})
			proxy := http.NewServeMux()
			proxy.Handle("/v1/stream", stream)
			proxy.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { node.Load().ServeHTTP(w, r) })
			followUntil(t, proxy, []price.Pair{"ETH-USD"}, func(r *Relay, log string) bool {
				prices, _ := r.lanes[0].cache.Of("ETH-USD")
				if time.Since(start) > 14*time.Second {
					t.Fatalf("got %d prices before the first keepalive was due, want 3:\n%s", len(prices), log)
				}
				if len(prices) > 0 {
					node.Store(&fakeNode{latest: []consensus.Row{last}, stored: []consensus.Row{last, dip}})
				}
				return len(prices) == 3 && r.checkNodes().State == health.OK && strings.Contains(log, "polling")
			})
		})
	}
}

func TestFollowBacksOffWhilePollsAreThrottled(t *testing.T) {
	t.Parallel()
	var polls atomic.Int64
	node := http.NewServeMux()
	node.Handle("/v1/prices/latest", &fakeNode{latest: []consensus.Row{signedRow(t, "test", "ETH-USD")}})
	node.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/pairs" {
			polls.Add(1)
		}
		w.WriteHeader(http.StatusTooManyRequests)
	})
	start := time.Now()
	followUntil(t, node, []price.Pair{"ETH-USD"}, func(*Relay, string) bool { return time.Since(start) > 10*time.Second })
	if got := polls.Load(); got < 2 || got > 4 {
		t.Errorf("got %d requests for the pairs in 10 seconds, want one at the start and up to 3 polls", got)
	}
}

// A former member rejects streams, but keeps serving its last prices.
func TestFollowDoesNotPollANodeThatRejectsTheStream(t *testing.T) {
	t.Parallel()
	node := http.NewServeMux()
	node.Handle("/", &fakeNode{latest: []consensus.Row{signedRow(t, "test", "ETH-USD")}})
	node.HandleFunc("/v1/stream", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	followUntil(t, node, []price.Pair{"ETH-USD"}, func(r *Relay, _ string) bool {
		return strings.Contains(r.checkNodes().Detail, "HTTP 503") && !hasPrice(r, "ETH-USD")
	})
}
