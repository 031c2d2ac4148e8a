package offline_test

import (
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/internal/offline"
)

// firewall rejects or drops all requests, except that Kraken responds if it has a status.
type firewall struct {
	drops  bool
	kraken int
}

func (f firewall) RoundTrip(r *http.Request) (*http.Response, error) {
	if f.kraken != 0 && strings.Contains(r.URL.Host, "kraken") {
		return &http.Response{StatusCode: f.kraken, Body: http.NoBody}, nil
	}
	if f.drops {
		<-r.Context().Done()
	}
	return nil, syscall.ENETUNREACH
}

func TestRecordedPricesHelpOnlyIfNoExchangeIsReachable(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cfg      config.Config
		firewall firewall
		want     bool
	}{
		"no route":              {want: true},
		"dropped packets":       {firewall: firewall{drops: true}, want: true},
		"one exchange responds": {firewall: firewall{kraken: http.StatusServiceUnavailable}},
		"GP_PRICEURL is set":    {cfg: config.Config{PriceURL: "http://replay:8080"}},
		"a devnet":              {cfg: config.Config{Network: "devnet"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			market := source.New(source.Config{Sources: config.Default().Sources, Now: time.Now, Transport: c.firewall})
			pairs := []price.Pair{"A-USD", "B-USD", "C-USD", "D-USD", "E-USD", "F-USD"} // more than Gemini's limit allows
			var quotes []price.Quote
			err := market.Fetch(t.Context(), pairs, func(q price.Quote) { quotes = append(quotes, q) })
			if got := offline.WouldHelp(&c.cfg, quotes); got != c.want {
				t.Errorf("%s: WouldHelp = %t after %v, want %t", name, got, err, c.want)
			}
		})
	}
}
