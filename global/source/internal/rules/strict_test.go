package rules_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

func TestRulesHandleFewOrDisagreeingSources(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		feed          feeds.Feed
		results, want string
	}{
		{first, "0.00028 1.12 - -", "s2 contradicts s1"},
		{first, "1.12 0.00028 down down", "s2 contradicts s1"},
		{first, "100 97 150 -", "s3 contradicts s1"},
		{first, "4000 3680 3740 3800", "disagree"},
		{first, "4000 4100 4200 down", "disagree"},
		{first, "4000 3900 4100 4200", "4000"},
		{first, "4000 3800 3900 3980", "4000"},
		{first, "4000 2982..3018 2982..3018 2982..3018", "disagree"},
		{first, "4000 4100..4200 4300 down", "disagree"},
		{first, "4000 2982..3018 2982..3018 4000", "disagree"},
		{first, "4000 2982..3018 down down", "s2 contradicts s1"},
		{first, "4000 3680 3800 1..9000", "disagree"},
		{first, "4000 3940 3970 4100..4200", "disagree"},
		{first, "4000 3000 3900..4100 down", "s2 contradicts s1"},
		{first, "4000 3700..4010 3700..3990 3700..3970", "4000"},
		{first, "4000 4000 4000 2982..3018", "4000"},
		{median, "4210 4225 4112 4160", "disagree"},
		{median, "150 150 149..151 149..151", "2 sources…3 …required"},
		{first, "100 110 - -", "disagree"},
		{first, "100 110.01 - -", "contradicts"},
		{first, "100 100.5 100000 -", "100"},
		{first, "100 - - -", "100"},
		{median, "0.9 - - -", "1 source…2 …required"},
		{withMinimum(median, 1), "0.9 - - -", "0.9"},
		{median, "0.9 0.901 - -", "0.9"},
		{median, "100 100000 - -", "disagree"},
		{median, "100 100000 100.5 100.7", "100.5"},
		{feeds.Feed{Rule: "mean"}, "100 100 100 100", "unknown price rule"},
	} {
		t.Run(fmt.Sprint(c.feed.Rule, " ", c.feed.Minimum, " ", c.results), func(t *testing.T) {
			t.Parallel()
			expect(t, quote(c.feed, c.results), c.want)
		})
	}
}

// decide applies a feed's rule to prices, where zero means that the source failed.
func decide(feed feeds.Feed, prices []price.Price) price.Price {
	results := make([]rules.Result, len(prices))
	for i, p := range prices {
		results[i].Price = p
	}
	pricer := rules.Pricer{Feed: feed}
	p, _ := pricer.Decide(results, onePercent)
	return p
}

// Up to two of four sources report the same wrong price, which is off by up to 20%. The honest sources are up to 0.2%
// apart. Each rule must return a price near the honest ones, or none.
func TestRulesResistColludingSources(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		truth, err := price.Parse(fmt.Sprint(rapid.Uint32Range(1, 100_000_000).Draw(t, "truth")))
		if err != nil {
			t.Fatal(err)
		}
		faulty := rapid.IntRange(0, 2).Draw(t, "liars")
		silent := faulty == 0 && rapid.Bool().Draw(t, "silent")
		skew := rapid.Uint64Range(800_000, 1_200_000).Draw(t, "lie")
		prices := make([]price.Price, 4)
		var honest []price.Price
		for i, place := range rapid.Permutation([]int{0, 1, 2, 3}).Draw(t, "order") {
			prices[place] = truth.Times(rapid.Uint64Range(999_000, 1_001_000).Draw(t, "spread"), 1_000_000)
			switch {
			case i < faulty:
				prices[place] = truth.Times(skew, 1_000_000)
			case silent && i == 0:
				prices[place] = price.Price{}
			default:
				honest = append(honest, prices[place])
			}
		}
		lowest, highest := slices.MinFunc(honest, price.Price.Compare), slices.MaxFunc(honest, price.Price.Compare)
		between := func(p price.Price) bool { return p.Compare(lowest) >= 0 && p.Compare(highest) <= 0 }
		near := func(p price.Price) bool {
			return between(p) || p.Within(lowest, onePercent) || p.Within(highest, onePercent)
		}

		p := decide(first, prices)
		if !p.IsZero() && (p != prices[0] || !near(p)) {
			t.Errorf("First of %v = %s, want none, or the primary's price if it is near the honest ones", prices, p)
		}
		if p.IsZero() && faulty == 0 && !prices[0].IsZero() {
			t.Errorf("First of %v gave no price, want one because no source is faulty", prices)
		}
		p = decide(median, prices)
		if !p.IsZero() && !near(p) || faulty < 2 && !between(p) {
			t.Errorf("Median of %v = %s, want a price within or near %s to %s", prices, p, lowest, highest)
		}
		for _, feed := range []feeds.Feed{first, median} {
			if p := decide(withMinimum(feed, 4), prices); silent && !p.IsZero() {
				t.Errorf("%s of %v with a minimum of 4 sources = %s, want no price", feed.Rule, prices, p)
			}
		}
	})
}
