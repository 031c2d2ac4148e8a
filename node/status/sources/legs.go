package sources

import (
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
)

// A leg uses only the direct sources of its pair, unless that pair is signed, and a fetch may have a leg without its
// pair. Checks therefore examine every leg under a name of its own ([WithLegs]), and report a finding that a leg
// shares with its pair only once ([OncePerPair]).

// legInfix starts with a space, so that a leg's name sorts directly after its pair.
const legInfix = " in conversions from "

// WithLegs returns the quotes, followed by each leg that they or their legs convert with. A leg's Pair is replaced by
// a name such as "USDT-USD in conversions from USDT".
func WithLegs(quotes []price.Quote) []price.Quote {
	type leg struct {
		pair price.Pair
		from string
	}
	all := slices.Clip(quotes)
	seen := map[leg]bool{}
	for i := 0; i < len(all); i++ {
		for k := range all[i].Sources {
			c := all[i].Sources[k].Conversion
			if c == nil {
				continue
			}
			if key := (leg{c.Leg.Pair, c.Pair.Quote()}); !seen[key] {
				seen[key] = true
				named := *c.Leg
				named.Pair += price.Pair(legInfix + key.from)
				all = append(all, named)
			}
		}
	}
	return all
}

// PairOf returns the pair that a name from WithLegs refers to.
func PairOf(name price.Pair) price.Pair {
	pair, _, _ := strings.Cut(string(name), legInfix)
	return price.Pair(pair)
}

// OncePerPair keeps the first of each pair's findings, whether it is about the pair itself or about a leg. It modifies
// findings.
func OncePerPair[T any](findings []T, name func(T) price.Pair) []T {
	seen := map[price.Pair]bool{}
	return slices.DeleteFunc(findings, func(finding T) bool {
		pair := PairOf(name(finding))
		isRepeated := seen[pair]
		seen[pair] = true
		return isRepeated
	})
}

// LegHint returns a sentence to append to a remedy if names includes a leg's name, and otherwise "".
func LegHint(names string) string {
	if !strings.Contains(names, legInfix) {
		return ""
	}
	return " Unless a pair is in GP_PAIRS, conversions use only its direct sources, not those written as SOURCE:CURRENCY."
}
