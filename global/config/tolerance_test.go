package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/test/message"
)

func TestToleranceThatNoPairUsesWarns(t *testing.T) { //nolint:paralleltest // a process has one environment
	const two, three, idle = "kraken,bitstamp", "kraken,bitstamp,gemini", "GP_MEDIANTOLERANCE…GP_PRICERULE=median"
	for name, test := range map[string]struct{ rule, sources, entries, want string }{ //nolint:paralleltest // likewise
		"in use":                  {"median", three, "", ""},
		"first rule":              {"first", three, "", idle},
		"two sources":             {"median", two, "", idle},
		"in use with a file":      {"median", three, "ETH-USD: {min: 100}", ""},
		"first rule with a file":  {"first", three, "ETH-USD: {min: 100}", idle},
		"one entry uses it":       {"first", two, "ETH-USD: {rule: median, sources: [" + three + "]}", ""},
		"every entry opts out":    {"median", three, "ETH-USD: {rule: first}, BTC-USD: {sources: [kraken]}", ""},
		"one entry has its own":   {"first", three, "ETH-USD: {tolerance: 5%}", idle},
		"every entry has its own": {"first", three, "ETH-USD: {tolerance: 5%}, BTC-USD: {tolerance: 5%}", ""},
		"an entry's own is idle":  {"median", two, "ETH-USD: {tolerance: 5%}, BTC-USD: {sources: [" + three + "]}", "ETH-USD…three"},
		"a leg's own is idle": {
			"median", three, "ETH-USD: {sources: [kraken:SOL]}, SOL-USD: {tolerance: 5%, sources: [kraken, bitstamp:EUR, gemini]}",
			"SOL-USD…conversions…three",
		},
		"a signed leg keeps its converted sources": {
			"median", three, "ETH-USD: {sources: [kraken:BTC]}, BTC-USD: {tolerance: 5%, sources: [kraken, bitstamp:EUR, gemini]}", "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			settings := map[string]string{
				"GP_MEDIANTOLERANCE": "25%", "GP_PAIRS": "BTC-USD,ETH-USD", "GP_PRICERULE": test.rule, "GP_SOURCES": test.sources,
			}
			if test.entries != "" {
				settings["GP_FEEDS"] = filepath.Join(t.TempDir(), "feeds.yaml")
				if err := os.WriteFile(settings["GP_FEEDS"], []byte("pairs: {"+test.entries+"}"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			got := mustLoad(t, settings).Warnings()
			if len(got) != min(1, len(test.want)) || !message.Mentions(strings.Join(got, ""), test.want) {
				t.Errorf("got the warnings %q, want %q", got, test.want)
			}
		})
	}
}
