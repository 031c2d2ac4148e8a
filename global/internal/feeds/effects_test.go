package feeds_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/message"
)

const (
	anyFund    = `fund: {url: "http://api.test/{base}", price: $.nav}`
	acmeFund   = `fund: {url: "http://api.test", price: $.nav, pair: ACME-USD}`
	rate       = `rate: {url: "http://api.test", price: $.rate, pair: LST-ETH}`
	cappedRate = `rate: {url: "http://api.test", price: $.rate, pair: LST-ETH, cap: 1.2}`
	staked     = `LST-USD: {sources: ["rate:ETH"]}`
)

// fileCase is a feeds file, the pairs that the node signs, and a part of its only problem, or "" if it is valid.
type fileCase struct{ sources, entries, signed, want string }

func expectProblems(t *testing.T, s feeds.Settings, cases []fileCase) {
	t.Helper()
	for _, c := range cases {
		s.Pairs = nil
		for pair := range strings.FieldsSeq(c.signed) {
			s.Pairs = append(s.Pairs, price.Pair(pair))
		}
		_, problems := feeds.Parse(fmt.Sprintf("sources: {%s}\npairs: {%s}", c.sources, c.entries), s)
		if len(problems) != min(len(c.want), 1) || !message.Mentions(fmt.Sprint(problems), c.want) {
			t.Errorf("%+v: got the problems %v", c, problems)
		}
	}
}

func directSettings() feeds.Settings {
	s := settings(0)
	s.Defaults = feeds.Defaults([]string{"kraken", "bitstamp"}, "first", 0)
	return s
}

func TestUnusedEntryIsRejectedBesideAPairWithoutOne(t *testing.T) {
	t.Parallel()
	expectProblems(t, directSettings(), []fileCase{
		{anyFund, "ACEM-USD: {sources: [fund]}", "ACME-USD", "pairs.ACEM-USD…'ACME-USD: {}'"},
		{"", "BTC-USD: {max: 9}, DIA-USD: {cap: 1.04}", "DAI-USD", "pairs.DIA-USD…'DAI-USD: {}'"},
		{"", "BITCOIN-USD: {max: 9}", "BTC-USD", "pairs.BITCOIN-USD…'BTC-USD: {}'"},
		{rate, staked + ", EHT-USD: {max: 9}", "LST-USD", "pairs.EHT-USD…'ETH-USD: {}'"},
		{"", "ETHAVG-USD: {average: ETH-USD, window: 1h}, ETH-USD: {}", "ETH-USD ETHAGV-USD", "pairs.ETHAVG-USD…'ETHAGV-USD: {}'"},

		// A node may sign only some of a file's pairs.
		{"", "DAI-USD: {cap: 1.04}, BTC-USD: {max: 9}", "DAI-USD", ""},
		{anyFund, "ACME-USD: {sources: [fund]}, ETH-USD: {}", "ETH-USD", ""},
		{acmeFund, "ACME-USD: {sources: [fund]}", "ETH-USD", ""},
		{"", "DAI-USD: {cap: 1.04}", "DAI-USD ETH-USD", ""},
	})
	s := directSettings()
	s.Defaults = feeds.Defaults([]string{"rate:ETH", "kraken"}, "first", 0)
	expectProblems(t, s, []fileCase{{rate, `LST-UDS: {sources: ["rate:ETH"], max: 9}`, "LST-USD", "pairs.LST-UDS…'LST-USD: {}'"}})
}

func TestSourceThatMissesItsPairIsRejected(t *testing.T) {
	t.Parallel()
	const otherCoin = "sources.fund ACME-USD would be priced by GP_SOURCES…'ACME-USD: {sources: [fund:USD]}'"
	expectProblems(t, directSettings(), []fileCase{
		{acmeFund, "", "ACME-USD", otherCoin},
		{acmeFund, "ACME-USD: {max: 200}", "ACME-USD", otherCoin},
		{anyFund, "", "ACME-USD", "'ACME-USD: {sources: [fund]}'"},
		{rate, "LST-ETH: {sources: [rate]}", "LST-ETH LST-USD", "'LST-USD: {sources: [rate:ETH]}'"},
		{acmeFund, "ACME-USD: {sources: [fund], symbols: {fund: X}}", "ACME-USD", "symbols.fund it has no effect"},

		{acmeFund, "", "ETH-USD", ""},
		{acmeFund, "ACME-USD: {sources: [kraken]}", "ACME-USD", ""},
		{rate, "LST-ETH: {sources: [rate]}, LST-USD: {sources: [kraken]}", "LST-ETH LST-USD", ""},
	})
	shared := directSettings()
	shared.IsShared = true
	expectProblems(t, shared, []fileCase{{anyFund, "", "ETH-USD", ""}, {acmeFund, "", "ACME-USD", otherCoin}})
}

func TestLimitThatMissesARateIsRejected(t *testing.T) {
	t.Parallel()
	const wrapper = `, wrapper: {url: "http://api.test", price: $.rate, pair: WLST-LST}`
	expectProblems(t, directSettings(), []fileCase{
		{rate, `LST-USD: {sources: ["rate:ETH"], cap: 1.2}`, "LST-USD", "pairs.LST-USD its cap is in USD…rate in ETH"},
		{rate, staked + ", LST-ETH: {sources: [rate], cap: 1.2}", "LST-USD", "pairs.LST-ETH its cap doesn't apply to LST-USD"},
		{rate, staked + ", LST-ETH: {sources: [rate], cap: 1.2}", "LST-USD LST-ETH", "pairs.LST-ETH its cap doesn't apply"},
		{rate, staked + ", LST-ETH: {sources: [rate], max: 1.2}", "LST-USD LST-ETH", "pairs.LST-ETH its bounds don't apply"},
		{anyFund, `LST-USD: {sources: ["fund:ETH"], cap: 1.2}`, "LST-USD", "pairs.LST-USD its cap is in USD…rate in ETH"},
		{
			strings.Replace(anyFund, "{base}", "{base}/{quote}", 1), `LST-USD: {sources: ["fund:ETH"]}, LST-ETH: {sources: [fund], cap: 1.2}`,
			"LST-USD LST-ETH", "pairs.LST-ETH its cap doesn't apply",
		},
		{rate, staked + ", ETH-USD: {cap: 1.2}", "LST-USD", "pairs.ETH-USD its cap has no effect"},
		{
			rate + wrapper, `LST-ETH: {sources: [rate], cap: 1.2}, WLST-ETH: {sources: ["wrapper:LST"]}`, "LST-ETH WLST-ETH",
			"pairs.LST-ETH its cap doesn't apply to WLST-ETH",
		},

		{cappedRate, staked, "LST-USD", ""},
		{cappedRate, `LST-USD: {sources: ["rate:ETH"], cap: 9000}`, "LST-USD", ""},
		{rate, "LST-ETH: {sources: [rate], cap: 1.2}", "LST-ETH", ""},
		{"", `DAI-USD: {sources: [kraken, "binance:USDT"], cap: 1.04}, USDT-USD: {cap: 1.04}`, "DAI-USD USDT-USD", ""},
	})
}

func TestStoredPriceIsRejectedWithoutItsTime(t *testing.T) {
	t.Parallel()
	const chainlink = `'price: "$[1]"' and 'time: "$[3]"'…max_age`
	for keys, want := range map[string]string{
		`call: latestRoundData(), price: "$[1]"`:               chainlink,
		`call: latestRoundData(), price: "$[1]", time: "$[2]"`: chainlink,
		`call: latestRoundData(), price: "$[3]", time: "$[1]"`: chainlink,
		`call: latestRoundData(), price: "$[1]", time: "$[3]"`: "",
		`call: readWithAge(), price: "$[0]"`:                   `'time: "$[1]"'`,
		`call: latestAnswer()`:                                 "call latestRoundData() instead",
		`call: getExchangeRate()`:                              "",
	} {
		source := "s: {rpc: 'http://rpc.test', chain_id: 1, contract: " + poolAddress + ", decimals: 8, pair: A-USD, " + keys + "}"
		expectProblems(t, directSettings(), []fileCase{{source, "A-USD: {sources: [s]}", "A-USD", want}})
	}
}
