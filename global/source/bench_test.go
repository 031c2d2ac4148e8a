package source_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// BenchmarkFetch fetches 1,000 pairs from a local mock, which computes each response only once.
func BenchmarkFetch(b *testing.B) {
	pairs := make([]price.Pair, 1000)
	for i := range pairs {
		pairs[i] = price.Pair(fmt.Sprintf("COIN%d-USDT", i))
	}
	began := time.Now()
	now := func() time.Time { return began }
	replay, err := source.NewReplay(source.Recorded(), pairs, time.Minute, now)
	if err != nil {
		b.Fatal(err)
	}
	for _, names := range []string{"coinbase", "binance", "coinbase,kraken,bitstamp,gemini"} {
		b.Run(names, func(b *testing.B) {
			server := httptest.NewServer(cached(replay))
			defer server.Close()
			market := source.New(source.Config{
				Sources: strings.Split(names, ","), MaxDeviation: 10_000, URL: server.URL, Now: now,
			})
			defer market.Close()
			fetch := func() {
				if err := market.Fetch(b.Context(), pairs, func(price.Quote) {}); err != nil {
					b.Fatal(err)
				}
			}
			fetch()
			b.ReportAllocs()
			for b.Loop() {
				fetch()
			}
		})
	}
}

// cached serves the handler's first response to each URL again for all later requests.
func cached(handler http.Handler) http.HandlerFunc {
	var mu sync.Mutex
	responses := map[string]*httptest.ResponseRecorder{}
	return func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if responses[r.RequestURI] == nil {
			responses[r.RequestURI] = httptest.NewRecorder()
			handler.ServeHTTP(responses[r.RequestURI], r)
		}
		response := responses[r.RequestURI]
		maps.Copy(w.Header(), response.Header())
		w.WriteHeader(response.Code)
		_, _ = w.Write(response.Body.Bytes())
	}
}
