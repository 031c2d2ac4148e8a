package source_test

import (
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

func TestCorrectionsListTheSymbolsThatTheUserDidNotChoose(t *testing.T) {
	t.Parallel()
	config := source.Config{
		Pairs:   []price.Pair{"ETH-USD", "LIT-USD", "LIT-EUR", "LUNA-USD", "ALT-USD", "AMP-USD", "DOGE-JPY"},
		Sources: []string{"kraken", "bitfinex"},
		Now:     time.Now,
	}
	got := source.New(withFeeds(t, config, `
pairs:
  LUNA-USD: {symbols: {kraken: LUNA, bitfinex: LUNA2}}
  ALT-USD: {sources: [kucoin:USDT]}`)).Corrections()
	want := []string{
		"bitfinex is queried for UST instead of USDT",
		"kraken is queried for LIGHTER instead of LIT",
		"kucoin is queried for KALT instead of ALT",
		"bitfinex is not used for AMP, which is another coin there",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
