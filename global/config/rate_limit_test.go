package config_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/message"
)

func TestShortRoundsWarnOnlyAboutLimitsThatTheyExceed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		seconds      int
		sources, url string
		pair         price.Pair
		want         string
	}{
		"too short":        {2, "coinbase bitstamp bitfinex", "", "ETH-USD", "2s…bitfinex…30 requests…limit of 30…at least 8s"},
		"a limit a second": {3, "kraken gemini", "", "ETH-USD", "kraken…20 requests…limit of 60…at least 4s"},
		"just long enough": {8, "bitfinex", "", "ETH-USD", ""},
		"a mock":           {2, "bitfinex", "http://127.0.0.1:1", "ETH-USD", ""},
		"never queried":    {2, "coinbase kraken", "", "BTC-JPY", ""},
		"a named currency": {2, "coinbase kraken:JPY", "", "BTC-JPY", "kraken"},
		"only for a leg":   {2, "coinbase:USD bitfinex", "", "BTC-CHF", "bitfinex"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var logged strings.Builder
			cfg := config.Config{
				FetchPriceInterval: time.Duration(c.seconds) * time.Second,
				Sources:            strings.Fields(c.sources),
				PriceURL:           c.url,
				Pairs:              []price.Pair{c.pair},
			}
			cfg.WarnOfShortRounds(slog.New(slog.NewTextHandler(&logged, nil)))
			got := logged.String()
			if strings.Count(got, "WARN") != min(len(c.want), 1) || !message.Mentions(got, c.want) {
				t.Errorf("logged %q, want %q", got, c.want)
			}
		})
	}
}
