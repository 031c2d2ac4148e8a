package source_test

import (
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/test/pooltest"
)

// newPoolMarket prices ACME-USD from a pool with further keys, and from the other sources in its entry.
func newPoolMarket(t *testing.T, chain *pooltest.Pool, keys, entry string) *testMarket {
	t.Helper()
	b := newBooks("coinbase kraken: USDC-USD=0.5; kraken: ACME-USD=0.999; bitstamp: ACME-USD=1.001")
	return newTestMarket(t, withFeeds(t, source.Config{}, `
sources:
  dex: {rpc: "http://rpc.test/rpc/${KEY}", `+pooltest.Keys()+`, `+keys+`}
pairs:
  ACME-USD: `+entry), func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "rpc.test" {
			chain.ServeHTTP(w, r)
		} else {
			b.ServeHTTP(w, r)
		}
	})
}

func TestPoolWorksLikeAnySource(t *testing.T) {
	t.Parallel()
	const alone, median = "{sources: [dex:USDC]}", "{sources: [kraken, bitstamp, dex:USDC], rule: median}"
	for _, c := range []struct{ keys, entry, want string }{
		{"min_depth: 2500", alone, "1.00001816"},
		{"min_depth: 2500", median, "1.00001816"},
		{"min_depth: 9000", median, "0.999"},
		{"min_depth: 9000", alone, "dex: the pool is too thin"},
		{"min_depth: 2500, max: 1.5", alone, "2.00003632 is above the configured max"},
		{"min_depth: 2500", "{sources: [dex:USDC], max: 1}", "above the configured max"},
	} {
		t.Run(c.keys+" "+c.entry, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newPoolMarket(t, pooltest.New(), c.keys, c.entry)
				w.expect(t, "ACME-USD", c.want)
				w.checkNoSecret(t)
			})
		})
	}
}

func TestPoolNeedsFourCallsOnceItsTokensAreKnown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		chain := pooltest.New()
		chain.Tokens[0].Symbol = "" // a call that reverts isn't repeated either
		w := newPoolMarket(t, chain, "min_depth: 2500", "{sources: [dex:USDC]}")
		expect := func(result string, calls int) {
			t.Helper()
			w.requests = nil
			w.expect(t, "ACME-USD", result)
			if got := w.requestsTo("rpc"); got != calls {
				t.Errorf("for %q: got %d calls, want %d", result, got, calls)
			}
		}
		expect("1.00001816", 11)
		expect("1.00001816", 4)
		chain.Liquidity = 0
		expect("abandoned", 4)
		chain.Age = 0
		expect("too new", 4)
	})
}
