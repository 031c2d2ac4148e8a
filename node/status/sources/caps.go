package sources

import (
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// DescribeCaps returns a sorted list with a phrase for each cap that applies to the quotes, their sources or their legs.
func DescribeCaps(quotes []price.Quote) (caps []string) {
	const format = "%s is %s, above its cap of %s"
	for _, q := range WithLegs(quotes) {
		if !q.Uncapped.IsZero() {
			caps = append(caps, fmt.Sprintf(format, q.Pair, q.Uncapped, q.Price))
		}
		for _, s := range q.Sources {
			market := PairOf(q.Pair)
			if s.Conversion != nil {
				market = s.Conversion.Pair
			}
			if c := capOf(&s); c != nil {
				caps = append(caps, fmt.Sprintf(format, string(market)+" from "+s.Source, c.Uncapped, c.Cap))
			}
		}
	}
	slices.Sort(caps)
	return slices.Compact(caps)
}

// capOf returns nil unless a source has a price, and that price comes from its cap.
func capOf(s *price.SourcePrice) *Capped {
	switch {
	case s.Uncapped.IsZero() || s.Price.IsZero():
		return nil
	case s.Conversion != nil:
		return &Capped{Cap: s.Conversion.Price, Uncapped: s.Uncapped}
	}
	return &Capped{Cap: s.Price, Uncapped: s.Uncapped}
}
