package dashboard

import (
	"strings"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

// priceFormat is the number of decimals with which a page shows all prices of a pair. No price is rounded.
type priceFormat int

const (
	minDecimals = 2
	// maxSurplus bounds how many decimals a price that nobody has signed can add. One with more stands out.
	maxSurplus = 4
)

// Price writes a price with commas between its thousands.
func (f priceFormat) Price(p price.Price) string {
	if p.IsZero() {
		return "no price yet"
	}
	whole, fraction, _ := strings.Cut(p.Padded(max(int(f), minDecimals)), ".")
	return thousands(whole) + "." + fraction
}

// formatOfPage returns the format that fits all prices of a pair on a page.
func formatOfPage(latest *history.Latest, rounds []history.Round, shown *priceRange) priceFormat {
	signed := []price.Price{latest.Price}
	seen := []price.Price{latest.Lowest, latest.Highest}
	for i := range shown.candles {
		c := &shown.candles[i]
		signed = append(signed, c.High, c.Low, c.Close)
		seen = append(seen, c.Lowest, c.Highest)
	}
	for i := range rounds {
		if p := priceOf(&rounds[i], latest.Pair); p.Price != nil {
			signed = append(signed, *p.Price)
			seen = append(seen, *p.Lowest, *p.Highest)
		}
		seen = append(seen, seenIn(&rounds[i], latest.Pair)...)
	}
	decimals := minDecimals
	for _, p := range signed {
		decimals = max(decimals, p.Places())
	}
	most := decimals + maxSurplus
	for _, p := range seen {
		if p.Places() <= most {
			decimals = max(decimals, p.Places())
		}
	}
	return priceFormat(decimals)
}

// seenIn returns what nodes and sources saw of a pair in a round.
func seenIn(r *history.Round, pair price.Pair) []price.Price {
	var seen []price.Price
	for _, a := range r.Attempts {
		for _, o := range a.Observations {
			for _, p := range o.Prices {
				if p.Pair == pair {
					seen = append(seen, p.Price)
				}
			}
		}
	}
	for _, sources := range r.Sources {
		for _, answer := range sources.Answers {
			if sources.Pair == pair && answer.Price != nil {
				seen = append(seen, *answer.Price)
			}
		}
	}
	return seen
}

func formatOfPoints(points []store.Point) priceFormat {
	decimals := minDecimals
	for _, p := range points {
		decimals = max(decimals, p.Price.Places())
	}
	return priceFormat(decimals)
}
