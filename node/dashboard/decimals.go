package dashboard

import (
	"strings"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

// priceFormat is the number of decimals with which a page shows all prices of a pair. The signed prices
// decide it, so they are never rounded, and a source with many decimals does not change the whole page.
type priceFormat int

// minDecimals is the format of prices that are whole numbers.
const minDecimals priceFormat = 2

// Price writes a price with commas between its thousands.
func (f priceFormat) Price(p price.Price) string {
	if p.IsZero() {
		return "no price yet"
	}
	whole, fraction, _ := strings.Cut(p.Fixed(int(f)), ".")
	return thousands(whole) + "." + fraction
}

// Exact returns all digits of a price that the format rounds. For any other price it is empty.
func (f priceFormat) Exact(p price.Price) string {
	if f.fit(p) == f {
		return ""
	}
	return p.String()
}

// fit returns the format that has room for a price too.
func (f priceFormat) fit(p price.Price) priceFormat { return max(f, priceFormat(p.Places())) }

// formatOfPage returns the format for the signed prices of a pair on a page.
func formatOfPage(latest *history.Latest, rounds []history.Round, shown *priceRange) priceFormat {
	format := minDecimals.fit(latest.Price)
	for i := range shown.candles {
		c := &shown.candles[i]
		format = format.fit(c.High).fit(c.Low).fit(c.Close)
	}
	for i := range rounds {
		if p := priceOf(&rounds[i], latest.Pair); p.Price != nil {
			format = format.fit(*p.Price)
		}
	}
	return format
}

func formatOfPoints(points []store.Point) priceFormat {
	format := minDecimals
	for _, p := range points {
		format = format.fit(p.Price)
	}
	return format
}
