package rules_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
)

func TestToleranceAcceptsADisorderlyMarketWithinItsLimits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		leg, results, want string
	}{
		"scattered prices":             {"1 1 1", "90 100 110 104:USDT 107:USDT", "104"},
		"beyond the tolerance":         {"- - -", "70 100 130 -:USDT -:USDT", "disagree"},
		"only two prices":              {"- - -", "95 100 - -:USDT -:USDT", "disagree"},
		"an even split":                {"", "50 50 100 100 -", "disagree"},
		"only two that agree closely":  {"- - -", "99.5 100 - -:USDT -:USDT", "99.5"},
		"only two wide books":          {"- - -", "99..101 99..101 - -:USDT -:USDT", "apart"},
		"three wide books":             {"- - -", "90..110 90..110 90..110 -:USDT -:USDT", "100"},
		"books beyond the tolerance":   {"- - -", "80..110 80..110 80..110 -:USDT -:USDT", "apart"},
		"a converted wide book":        {"0.9 0.9 -", "90.5 - - 98..102:USDT 98..102:USDT", "90"},
		"lagging tight books":          {"", "97..103 97..103 97..103 110 110", "100"},
		"two wrong direct sources":     {"1 1 1", "92 92 100 100:USDT 100:USDT", "100"},
		"a lagging leg has a majority": {"1 1 1", "88 91 100:USDT 100:USDT 100:USDT", "91"},
		"two direct sources overrule a leg beyond the tolerance": {
			"1 1 1", "60 60 - 100:USDT 100:USDT", "60",
		},
		"only wide books contradict a wrong leg": {"50", "70..105 70..105 100:USDT 100:USDT 100:USDT", "disagree"},
		"a scattered leg":                        {"0.85 0.9 0.95", "90.5 - - 100:USDT 100:USDT", "90"},
		"a wrong source is also the whole leg":   {"0.9", "85 100 100 100:USDT 100:USDT", "100"},
		"all prices share a leg with one source": {"1", "- - 90:USDT 100:USDT 110:USDT", "100"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			expect(t, quote(tolerant, c.results, newLeg("USDT", tolerant, c.leg)), c.want)
		})
	}
}

func TestPairIsThinIfItCannotSpareASource(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		feed    feeds.Feed
		results string
		want    bool
	}{
		"one to spare":                  {tolerant, "100 100 100 100 - -", false},
		"wide books count":              {tolerant, "95..105 95..105 95..105 95..105 - -", false},
		"none to spare":                 {tolerant, "100 100 100 - - -", true},
		"too few already":               {tolerant, "100 100 - - - -", true},
		"none to spare for min_sources": {withMinimum(tolerant, 4), "100 100 100 100 - -", true},
		"none to spare for a majority":  {tolerant, "100 100 100 100 1..900 1..900", true},
		"three on purpose":              {tolerant, "100 100 100", false},
		"one of those three is gone":    {tolerant, "100 100 -", true},
		"no tolerance":                  {feeds.Feed{Rule: "first", Tolerance: tolerant.Tolerance}, "100 100 - - - -", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := quote(c.feed, c.results)
			expect(t, q, "100")
			if q.Thin != c.want {
				t.Errorf("got Thin = %t from %s, want %t", q.Thin, c.results, c.want)
			}
		})
	}
}
