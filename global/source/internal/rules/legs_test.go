package rules_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// However many sources share a wrong leg, and whichever sources fail, they and one wrong direct book never outvote two
// direct books that agree. Nor can a price win that most sources contradict.
func TestWrongLegNeverWins(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		count := func(name string, least, most int) int { return rapid.IntRange(least, most).Draw(t, name) }
		right, _ := price.Parse("100")
		wrong := right.Times(rapid.SampledFrom([]uint64{1, 900, 1030, 1_000_000}).Draw(t, "error"), 1000)
		leg := &price.Quote{Price: right, Sources: slices.Repeat([]price.SourcePrice{{Price: right}}, count("leg", 1, 2))}
		direct := func(p price.Price, n int) []price.SourcePrice {
			return slices.Repeat([]price.SourcePrice{{Price: p}}, n)
		}
		converted := func(p price.Price, n int) []price.SourcePrice {
			return slices.Repeat([]price.SourcePrice{{Price: p, Conversion: &price.Conversion{Leg: leg}}}, n)
		}
		failed := slices.Repeat([]price.SourcePrice{{Err: errDown}}, count("failed", 0, 3))
		pricer := rules.Pricer{Feed: rapid.SampledFrom([]feeds.Feed{first, median}).Draw(t, "rule")}
		for _, results := range [][]price.SourcePrice{
			slices.Concat(failed, direct(right, 2), direct(wrong, count("wrong", 0, 1)), converted(wrong, count("converted", 1, 9))),
			slices.Concat(failed, direct(right, count("right", 0, 2)), converted(right, 2), converted(wrong, 1)),
			slices.Concat(failed, direct(right, count("right", 0, 2)), converted(right, 2), direct(wrong, 1)),
		} {
			shuffled := rules.ResultsOf(&price.Quote{Sources: rapid.Permutation(results).Draw(t, "order")})
			if got, _ := pricer.Decide(shuffled, onePercent); got == wrong {
				t.Errorf("rule %s chose the wrong price %s, want %s or none", pricer.Rule, got, right)
			}
		}
	})
}

// Sources that share an unconfirmed leg don't outvote those with another leg, however many they are.
func TestUnconfirmedLegDoesNotOutvoteAnotherLeg(t *testing.T) {
	t.Parallel()
	usdt, usdc := newLeg("USDT", median, "0.95"), newLeg("USDC", median, "- 1 1 -")
	for _, feed := range []feeds.Feed{first, median} {
		expect(t, quote(feed, "600:USDT 600:USDT 600:USDT 600:USDC 600:USDC", usdt, usdc), "disagree")
	}
}

// USDT has fallen to 0.90, but its leg still says 1, so converted sources say 4000 for a coin that is worth about 3600.
func TestConvertedSourcesNeverLeadAwayFromTheDirectOnes(t *testing.T) {
	t.Parallel()
	const converted, contradicted = "4000:USDT 4000:USDT 4000:USDT ", "disagree"
	leg := newLeg("USDT", median, "1 1 1")
	for direct, want := range map[string][3]string{ // under first, median and a tolerance
		"3600":         {contradicted, contradicted, contradicted},
		"3600 down":    {contradicted, contradicted, contradicted},
		"3550..3650":   {contradicted, contradicted, contradicted},
		"3600 1..9000": {contradicted, contradicted, contradicted},
		"3520 3640":    {contradicted, contradicted, "3640"},
		"3600 3600":    {contradicted, "3600", "3600"},
		"3990":         {"4000", "4000", "4000"},
		"3900 4100":    {"4000", "4000", "4000"},
		"- -":          {"4000", "4000", "4000"},
		"down":         {"4000", "4000", "4000"},
	} {
		for i, feed := range []feeds.Feed{first, median, tolerant} {
			expect(t, quote(feed, converted+direct, leg), want[i])
		}
	}
}

// ETH-USD has three prices, but they all rest on one source's USDT-USD.
func TestLegIsUnconfirmedIfItsSourcesShareALeg(t *testing.T) {
	t.Parallel()
	usdt, usdc := newLeg("USDT", median, "0.5"), newLeg("USDC", median, "1 1")
	median := feeds.Feed{Pair: "ETH-USD", Rule: feeds.Median}
	for results, want := range map[string]string{"20:USDT 20:USDT 20:USDT": "disagree", "20:USDT 20:USDT 10": "10"} {
		expect(t, quote(median, "1:ETH 1:ETH 20:USDC", quote(median, results, usdt), usdc), want)
	}
}
