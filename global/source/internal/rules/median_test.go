package rules_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// Members may list their sources in any order, and must still get the same median. This tries every combination of
// states for four sources.
func TestMedianIgnoresOrderOfSources(t *testing.T) {
	t.Parallel()
	names := []string{"90..104:plain", "down", "-", "halted"}
	for _, p := range []string{"100", "100.9", "103", "300"} {
		names = append(names, p, p+":USDT", p+":reused")
	}
	all := parseInputs(strings.Join(names, " "), newLeg("USDT", first, "1"))
	n := len(all)
	for _, tolerance := range []uint64{0, 45 * onePercent} {
		pricer := rules.Pricer{Feed: feeds.Feed{Pair: "ETH-USD", Rule: "median", Tolerance: tolerance}}
		seen := map[[4]int]price.Price{}
		for code := range n * n * n * n {
			chosen := [4]int{code % n, code / n % n, code / n / n % n, code / n / n / n}
			var inputs []rules.Input
			var order []string
			for _, i := range chosen {
				inputs, order = append(inputs, all[i]), append(order, names[i])
			}
			got := pricer.Quote(inputs, onePercent).Price
			slices.Sort(chosen[:])
			if want, found := seen[chosen]; found && got != want {
				t.Fatalf("tolerance %d, sources %q: got %s, want %s as in another order", tolerance, order, got, want)
			}
			seen[chosen] = got
		}
	}
}
