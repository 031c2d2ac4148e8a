package config_test

import (
	"fmt"
	"testing"

	"github.com/gossip-price/gossip-price/test/message"
)

func TestAverageMistakesNameTheFix(t *testing.T) {
	t.Setenv("HOME", home)
	const valid = "AVG-USD: {average: ETH-USD, window: 1h}, "
	for entries, want := range map[string]string{
		"AVG-USD: {average: ETH-USD}":                                "pairs.AVG-USD: missing key window",
		"AVG-USD: {window: 1h}":                                      "pairs.AVG-USD: missing key average",
		"AVG-USD: {average: ETH, window: 1h}":                        "pairs.AVG-USD.average: ",
		"AVG-USD: {average: ETH-USD, window: 25h}":                   "window: want a duration of up to 24h",
		"AVG-USD: {average: ETH-USD, window: -1h}":                   "window: want a duration of up to 24h",
		"AVG-USD: {average: ETH-USD, window: 30}":                    "window: add a unit",
		"AVG-USD: {average: ETH-USD, window: 30s}":                   "window: want at least 20m…GP_FETCHPRICEINTERVAL",
		"AVG-USD: {average: BTC-USD, window: 1h}":                    "BTC-USD: add that pair to GP_PAIRS",
		"AVG-USD: {average: ETH-EUR, window: 1h}":                    "isn't converted: name it AVG-EUR",
		"ETH-USD: {average: ETH-USD, window: 1h}":                    "its own average…ETHAVG-USD",
		"AVG-USD: {average: ETH-USD, window: 1h, sources: [kraken]}": "pairs.AVG-USD.sources: an average has no sources",
		"AVG-USD: {average: ETH-USD, window: 1h, rule: median}":      "pairs.AVG-USD.rule: an average has no sources",
		"AVG-USD: {average: ETH-USD, window: 1h, symbols: {a: B}}":   "pairs.AVG-USD.symbols: an average has no sources",
		valid + "TWICE-USD: {average: AVG-USD, window: 1h}":          "AVG-USD is itself an average: average ETH-USD instead",
		valid + "LST-USD: {sources: ['kraken:AVG']}":                 "needs AVG-USD, but an average can't be a leg",
	} {
		_, err := loadFeeds(t, "pairs: {"+entries+"}", "GP_PAIRS=ETH-USD,AVG-USD")
		if err == nil || !message.Mentions(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", entries, err, want)
		}
	}
}

func TestAverageTakesLimitsAndNeedsNoExchange(t *testing.T) {
	t.Setenv("HOME", home)
	c, err := loadFeeds(t, "pairs: {AVG-USD: {average: eth/usd, window: 40 min, min: 1, max: 9, cap: 5, threshold: 1%, tolerance: 1%}}",
		"GP_PAIRS=ETH-USD,AVG-USD")
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(c.Feeds.Averages(c.Pairs), c.Feeds.ExchangeMarkets(c.Pairs, c.Sources), c.Feeds.Thresholds(), c.Warnings())
	if want := "map[AVG-USD:the 40m average of the signed ETH-USD prices] [ETH-USD] map[AVG-USD:10000] []"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestWindowThatOneMissedRoundEmptiesCausesAWarning(t *testing.T) {
	t.Setenv("HOME", home)
	for window, warns := range map[string]bool{"30m": true, "40m": false} {
		c, err := loadFeeds(t, "pairs: {AVG-USD: {average: ETH-USD, window: "+window+"}}", "GP_PAIRS=ETH-USD,AVG-USD")
		if got := fmt.Sprint(c.Warnings()); err != nil || message.Mentions(got, "one missed round…at least 40m") != warns {
			t.Errorf("%s: got %s (%v), want a warning: %t", window, got, err, warns)
		}
	}
}

// Released feeds files may have such a threshold, so it isn't an error.
func TestThresholdOfAnAveragedPairCausesAWarning(t *testing.T) {
	t.Setenv("HOME", home)
	for pairs, warns := range map[string]bool{"ETH-USD,AVG-USD": true, "ETH-USD": false} {
		c, err := loadFeeds(t, "pairs: {ETH-USD: {threshold: 1%}, AVG-USD: {average: ETH-USD, window: 1h}}", "GP_PAIRS="+pairs)
		if got := fmt.Sprint(c.Warnings()); err != nil || message.Mentions(got, "threshold of ETH-USD has no effect…remove it") != warns {
			t.Errorf("%s: got %s (%v), want a warning: %t", pairs, got, err, warns)
		}
	}
}
