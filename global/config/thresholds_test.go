package config_test

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/message"
)

func loadThresholds(t *testing.T, text string) (config.Config, config.Relay, error) {
	t.Helper()
	t.Setenv("HOME", home)
	mustLoad(t, map[string]string{
		"GP_RELAYRPC": "https://rpc.example", "GP_RELAYCONTRACT": anvil, "GP_RELAYMAXFEE": "50", "GP_RELAYMAXSPEND": "0.05",
		"GP_PAIRS": "ETH-USD,USDC-USD,1INCH-USD", "GP_RELAYTHRESHOLD": text,
	})
	return config.LoadRelay()
}

func TestRelayThresholdAcceptsPairs(t *testing.T) { //nolint:paralleltest // sets environment variables
	type byPair = map[price.Pair]uint64
	for text, want := range map[string]struct {
		general uint64
		pairs   byPair
	}{
		"1%,":                      {10_000, nil},
		"1%,USDC-USD=0.1%":         {10_000, byPair{"USDC-USD": 1_000}},
		"USDC-USD=0.1%,1%":         {10_000, byPair{"USDC-USD": 1_000}},
		"USDC-USD=0.1%":            {5_000, byPair{"USDC-USD": 1_000}},
		"1 % , usdc/usd = 0.1 % ,": {10_000, byPair{"USDC-USD": 1_000}},
		"0,25%,1INCH-USD=2,5%":     {2_500, byPair{"1INCH-USD": 25_000}},
		"ETH-USD=2%,0,25%":         {2_500, byPair{"ETH-USD": 20_000}},
		"ETH-USD=2%,USDC-USD=0,1%": {5_000, byPair{"ETH-USD": 20_000, "USDC-USD": 1_000}},
	} {
		c, r, err := loadThresholds(t, text)
		if err != nil || r.Threshold != want.general || !maps.Equal(r.Thresholds, want.pairs) || len(c.Warnings()) > 0 {
			t.Errorf("%q: got %d and %v (error: %v, warnings: %q), want %v",
				text, r.Threshold, r.Thresholds, err, c.Warnings(), want)
		}
	}
}

// A percentage may contain a comma, which must not turn it into a list.
func TestSingleRelayThresholdIsAnyPercentage(t *testing.T) { //nolint:paralleltest // sets environment variables
	for _, text := range []string{
		"0,5%", ",5%", "1,%", "0,125%", " 0,5 % ", "+.5%", "5,0e-1%", "1,000.0e-3%", "1.000,0e-3%", "1,000,000.0e-6%",
		"1'000.0e-3%", "0,5\u00a0%", "\ufeff1%", "1\n%",
	} {
		want, wantErr := feeds.ParsePPM(text)
		_, r, err := loadThresholds(t, text)
		if err != nil || wantErr != nil || r.Threshold != want || len(r.Thresholds) > 0 {
			t.Errorf("%q: got %d and %v (error: %v), want only %d (error: %v)",
				text, r.Threshold, r.Thresholds, err, want, wantErr)
		}
	}
}

func TestRelayThresholdRejectsInvalidLists(t *testing.T) { //nolint:paralleltest // sets environment variables
	for text, want := range map[string]string{
		"0.5%,1%":                    `"1%"…only one…without a pair`,
		"USDC-USD=1%,usdc/usd=1%":    `"usdc/usd=1%"…duplicate…USDC-USD`,
		"0.5,USDC-USD=0.1%":          `"0.5"…percent sign`,
		"0.5%,USDC-USD=0.1":          `"USDC-USD=0.1"…percent sign`,
		"0.5%,USDC-USD=0%":           `"USDC-USD=0%"…from 0.0001%`,
		"0.5%,USDC-USD=":             `"USDC-USD="…want a percentage`,
		"0.5%,USDC-USD:0.1%":         `"USDC-USD:0.1%"…USDC-USD=0.1%`,
		"0.5%,USDC=0.1%":             `"USDC=0.1%"…want a pair`,
		"0.5%,UDSC-USD=0.1%":         "doesn't push UDSC-USD…GP_PAIRS",
		"=0.1%":                      "want a pair",
		"USDC-USD=1,250%":            "ambiguous",
		"USDC-USD=1, 5%":             "want a percentage",
		"USDC-USD=1%,,5%":            "item 2 is empty",
		",USDC-USD=1%":               "item 1 is empty",
		"0.5%\nUSDC-USD=0.1%":        "several lines",
		`"0.5%,USDC-USD=0.1%"`:       "without quotes",
		"0.5%,USDC-USD=0.1% # tight": "comment",
	} {
		_, _, err := loadThresholds(t, text)
		if !errors.Is(err, config.ErrInvalid) || !message.Mentions(err.Error(), "GP_RELAYTHRESHOLD=…"+want) ||
			strings.Count(err.Error(), "\n") != 1 {
			t.Errorf("%q: got %v, want one error that mentions %q", text, err, want)
		}
	}
}
