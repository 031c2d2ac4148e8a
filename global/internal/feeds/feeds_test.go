package feeds_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
)

// The mistakes that Parse reports are tested through package config, as users see them.

// settings returns those of a node that signs every pair in its file.
func settings(minimum int) feeds.Settings {
	return feeds.Settings{
		Exchanges: map[string][]string{"kraken": nil, "bitstamp": nil, "gemini": nil, "binance": {"USDT"}},
		Defaults:  feeds.Defaults([]string{"binance:USDT", "kraken", "bitstamp", "gemini"}, "first", minimum),
		Secret:    func(string) (string, error) { return "hunter2", nil },
	}
}

func TestLegChoosesPairAndSourcesForAConversion(t *testing.T) {
	t.Parallel()
	s := settings(4)
	file, problems := feeds.Parse("pairs: {USD-GBP: {sources: [kraken, binance:USDT], rule: first}, SOL-JUP: {min: 1}}", s)
	if problems != nil {
		t.Fatal(problems)
	}
	const direct = " [kraken bitstamp gemini] median "
	for conversion, want := range map[string]string{
		"USDT USD":  "USDT-USD" + direct + "2",
		"USD USDT":  "USDT-USD" + direct + "2",
		"USD EUR":   "EUR-USD" + direct + "2",
		"BTC ETH":   "ETH-BTC" + direct + "2",
		"STETH USD": "STETH-USD" + direct + "2",
		"USD SOL":   "SOL-USD" + direct + "2",
		"JUP SOL":   "SOL-JUP" + direct + "3",
		"USD GBP":   "USD-GBP [kraken] first 1",
		"GBP USD":   "USD-GBP [kraken] first 1",
		"BTC USDT":  "BTC-USDT [binance kraken bitstamp gemini] median 2",
	} {
		from, to, _ := strings.Cut(conversion, " ")
		leg := file.Leg(from, to, s.Defaults)
		if got := fmt.Sprintf("%s %v %s %d", leg.Pair, leg.Sources, leg.Rule, leg.Minimum); got != want {
			t.Errorf("from %s to %s: %s, want %s", from, to, got, want)
		}
	}
}

func TestAdviceNeverPricesACurrencyInItself(t *testing.T) {
	t.Parallel()
	for pair, want := range map[string]bool{"ETH-USD": true, "USDT-USD": false} {
		_, problems := feeds.Parse("pairs: {"+pair+": {sources: [binance]}}", settings(0))
		if got := fmt.Sprint(problems); strings.Contains(got, "binance:USDT") != want || !strings.Contains(got, "binance:USD ") {
			t.Errorf("%s: got %s, want advice with binance:USD, and with binance:USDT = %t", pair, got, want)
		}
	}
}

// FuzzParse checks that a file is either rejected without revealing a secret, or names only real sources.
func FuzzParse(f *testing.F) {
	f.Add("pairs: {A-USD: &a {sources: [kraken:EUR], symbols: {kraken: B/C}, min: 1}, B-USD: {<<: *a}}")
	f.Add("sources: {a: {url: 'http://a/{base}?${K}', headers: {K: '${K}'}, price: $.a}}\npairs: {A-USD: {sources: [a]}}")
	f.Add("sources: {a: {rpc: '${K}', call: a(uint8), args: [1], contract: 0x1, pair: A-B}}")
	f.Add("pairs: {A1H-USD: {average: A-USD, window: 1h, cap: 2, cap_growth: 9%, cap_from: 2027-01-01}}")
	f.Fuzz(func(t *testing.T, text string) {
		s := settings(0)
		file, problems := feeds.Parse(text, s)
		if (file == nil) == (problems == nil) || (strings.Contains(fmt.Sprint(problems), "hunter2") && !strings.Contains(text, "hunter2")) {
			t.Fatalf("got file %v and problems %v, want exactly one of them and no secret", file, problems)
		}
		for _, feed := range file.Needed(file.Pairs(), s.Defaults) {
			if len(feed.Sources) == 0 && !feed.IsAverage() || feed.Minimum > len(feed.Sources) {
				t.Errorf("%+v has too few sources to ever get a price", feed)
			}
		}
		for _, name := range file.Names(nil) {
			if _, isExchange := s.Exchanges[name]; !isExchange && file.Source(name) == nil {
				t.Errorf("the file was accepted with the unknown source %q", name)
			}
		}
	})
}
