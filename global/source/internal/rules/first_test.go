package rules_test

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/price"
)

// The first price is the primary's. There is no price if the primary fails, if no other source confirms it, or if two
// agree on a price more than GP_MAXDEVIATION (here 1%) from it.
func TestFirstRuleVetoesAContradictedPrimary(t *testing.T) {
	t.Parallel()
	for prices, want := range map[string]string{
		"100": "100", "100 105": "0", "100 150": "0", "100 150 200": "0", "100 150 150": "0", "100 101 150": "100", "0 100 100": "0",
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

func TestFirstRuleNeedsAConfirmationIfAnotherSourceListsThePair(t *testing.T) {
	t.Parallel()
	const unconfirmed = "no other source confirms s1"
	for name, c := range map[string]struct{ results, want string }{
		"the only source":              {"4000", "4000"},
		"the only one that lists it":   {"4000 - - -", "4000"},
		"one agrees":                   {"4000 down down 4030", "4000"},
		"two surround it":              {"4000 3900 down 4100", "4000"},
		"a wide book includes it":      {"4000 3900..4100 down", "4000"},
		"the others are down":          {"4000 down down down", unconfirmed + "…s2: down"},
		"one of the others is down":    {"4000 - down -", unconfirmed},
		"the other was not queried":    {"4000 - - skipped", unconfirmed},
		"the other is stale":           {"4000 stale", unconfirmed},
		"the other has no leg":         {"4000 4000:USDT", unconfirmed},
		"the other is 5% away":         {"4000 4200 down down", "disagree"},
		"a book that includes any":     {"4000 1..9000", unconfirmed},
		"a wide book that excludes it": {"4000 4100..4200", "disagree"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			expect(t, quote(first, c.results, newLeg("USDT", median, "down")), c.want)
		})
	}
}
