package config_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/message"
)

func TestCapMistakesNameTheFix(t *testing.T) {
	t.Setenv("HOME", home)
	pair := func(keys string) string { return "pairs: {ETH-USD: {" + keys + "}}" }
	for text, want := range map[string]string{
		pair("cap: 0"):                                           "pairs.ETH-USD.cap: want a number",
		pair("cap: 4%"):                                          "pairs.ETH-USD.cap: want a number",
		pair("cap: 1, min: 2"):                                   "pairs.ETH-USD.cap: want at least 2",
		pair("cap: 2, max: 2"):                                   "pairs.ETH-USD.cap: it would never apply…raise or remove max",
		pair("cap: 2, cap_growth: 9%"):                           "missing key cap_from",
		pair("cap: 2, cap_from: 2027-01-01"):                     "missing key cap_growth",
		pair("cap_growth: 9%, cap_from: 2027-01-01"):             "missing key cap:",
		pair("cap: 2, cap_growth: 9, cap_from: 2027-01-01"):      "cap_growth: …missing percent sign",
		pair("cap: 2, cap_growth: -9%, cap_from: 2027-01-01"):    "cap_growth: want a percentage from",
		pair("cap: 2, cap_growth: 900%, cap_from: 2027-01-01"):   "cap_growth: want a percentage from",
		pair("cap: 2, cap_growth: 9%, cap_from: 01/02/2027"):     "cap_from: …ambiguous",
		pair("cap: 2, cap_growth: 9%, cap_from: 1027-01-01"):     "cap_from: want a date from 2000 to 2099",
		"sources: {kraken: {cap: 1.04}}":                         "sources.kraken.cap: a built-in exchange has no cap: under pairs",
		"sources: {kraken: {url: 'http://a/{base}', cap: 1.04}}": "there already is a source with this name",
		"sources: {a: {url: 'http://a/{base}', cap: 1, min: 2}}": "sources.a.cap: want at least 2",
	} {
		if _, err := loadFeeds(t, text); err == nil || !message.Mentions(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func TestCapFromTakesCommonSpellings(t *testing.T) {
	t.Setenv("HOME", home)
	for _, date := range []string{"2027-01-01", "2027-01-01T01:00:00+01:00", "1 Jan 2027", "1.1.2027", "1798761600"} {
		c, err := loadFeeds(t, "pairs: {ETH-USD: {cap: 1.2, cap_growth: 9%, cap_from: "+date+"}}")
		if err != nil {
			t.Fatalf("%s: %v", date, err)
		}
		if got := c.Feeds.Limits()["ETH-USD"].Cap.At(time.Date(2028, 1, 1, 0, 0, 0, 0, time.UTC)); got.String() != "1.308" {
			t.Errorf("%s: the cap is %s a year later, want 1.308", date, got)
		}
	}
}

func TestCapOfAnUnsignedLegIsRejected(t *testing.T) {
	t.Setenv("HOME", home)
	_, err := loadFeeds(t, "pairs: {BNB-USD: {sources: ['binance:USDT']}, USDT-USD: {cap: 1.04}}")
	if want := "feeds.yaml:1: pairs.USDT-USD: its cap has no effect"; !message.Mentions(fmt.Sprint(err), want) {
		t.Errorf("got the error %v, want %s", err, want)
	}
}
