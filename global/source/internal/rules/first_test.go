package rules_test

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// The first price is the primary's. There is no price if the primary fails, if two other sources agree on a price
// more than GP_MAXDEVIATION (here 1%) from it, or if one source differs grossly and none confirms the primary.
func TestFirstRuleVetoesAContradictedPrimary(t *testing.T) {
	t.Parallel()
	for prices, want := range map[string]string{
		"100": "100", "100 105": "100", "100 150": "0", "100 150 200": "0", "100 150 150": "0", "100 101 150": "100", "0 100 100": "0",
		"100 150 150 100": "0", "150 100 150 100": "0", "100 99 150 101": "100", "101 100 100": "101", "102 100 100": "0",
	} {
		var list []price.Price
		for text := range strings.FieldsSeq(prices) {
			p, _ := price.Parse(text) // 0 means no price
			list = append(list, p)
		}
		if got := decide(first, list); got.String() != want {
			t.Errorf("first of %s: %s, want %s", prices, got, want)
		}
	}
}

// finalQuote returns the quote at the end of a fetch, which the pricer remembers.
func finalQuote(pricer *rules.Pricer, results string, legs ...*rules.Quote) *rules.Quote {
	q := pricer.Quote(parseInputs(results, legs...), onePercent)
	pricer.Remember(q, onePercent)
	return q
}

// A veto lasts until an independent source confirms the primary. A source that shares the primary's unconfirmed
// leg isn't one, unless the veto came from a source with that leg too.
func TestSharedLegDoesNotLiftVeto(t *testing.T) {
	t.Parallel()
	for name, steps := range map[string][]struct{ leg, results, want string }{
		"a direct source objects to the leg": {
			{"1000", "600:USDT 600:USDT 600", "disagree"},
			{"1000", "600:USDT 600:USDT down", "contradicted earlier"},
			{"1000", "600:USDT 600:USDT -", "contradicted earlier"},
			{"1", "600:USDT 600:USDT -", "contradicted earlier"},
			{"1", "600:USDT 600:USDT 600", "600"},
			{"1", "600:USDT 600:USDT down", "600"},
		},
		"a source with the same leg objects to the primary": {
			{"1", "600:USDT 600:USDT -", "600"},
			{"1", "6:USDT 600:USDT -", "s2 contradicts s1"},
			{"1", "6:USDT down:USDT -", "contradicted earlier"},
			{"1", "600:USDT down:USDT -", "contradicted earlier"},
			{"1", "600:USDT 600:USDT -", "600"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pricer := &rules.Pricer{Feed: first}
			for _, step := range steps {
				expect(t, finalQuote(pricer, step.results, newLeg("USDT", median, step.leg)), step.want)
			}
		})
	}
}

// In a scattered market, no source may be close enough to confirm the primary, even after it has caught up.
func TestVetoEndsWhenPrimaryIsBackAmongTheOthers(t *testing.T) {
	t.Parallel()
	pricer := &rules.Pricer{Feed: first}
	expect(t, finalQuote(pricer, "4000 3600 3700 3800"), "disagree")
	expect(t, finalQuote(pricer, "3750 3600 3700 3800"), "3750")
}

// Being back among the others doesn't answer an objector that is down.
func TestVetoLastsWhileTheObjectorIsDown(t *testing.T) {
	t.Parallel()
	pricer := &rules.Pricer{Feed: first}
	expect(t, finalQuote(pricer, "4000 3600 3700 3800"), "disagree")
	expect(t, finalQuote(pricer, "3750 down 3700 3800"), "contradicted earlier")
}
