//go:build slow

package crises_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/test/crises"
)

// A request can match several markets. If map order chose among them, the benchmark would get faults that nobody added.
func TestSimulatedExchangesRepeatTheirResponses(t *testing.T) {
	t.Parallel()
	x := &crises.Exchanges{
		Coins:   []string{"ETH"},
		Latency: func(string) time.Duration { return 0 },
		Book:    func(string) crises.Book { return crises.Book{Price: 100} },
	}
	fill := strings.NewReplacer("{BASE}", "ETH", "{QUOTE}", "USDT").Replace
	for _, e := range source.Exchanges() {
		if e.Name != "coinbase" && e.Name != "binance" {
			continue
		}
		responses := map[string]int{}
		for range 100 {
			response, err := x.RoundTrip(httptest.NewRequestWithContext(t.Context(), http.MethodGet, e.Address+fill(e.One.Get), http.NoBody))
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(response.Body)
			_ = response.Body.Close()
			if err != nil || response.StatusCode != http.StatusOK {
				t.Fatalf("%s: got %s and error %v, want a price", e.Name, response.Status, err)
			}
			responses[string(body)]++
		}
		if len(responses) != 1 {
			t.Errorf("%s: got %v, want the same response each time", e.Name, responses)
		}
	}
}
