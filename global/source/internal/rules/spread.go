package rules

import (
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// maxSpread is the widest spread at which a book's midpoint is a price under any rule, in ppm.
const maxSpread = 10_000

// book is the best bid and ask of a market.
type book struct{ bid, ask price.Price }

// wideBookError tells the caller why a wide book has no price. The rules read Result.wide instead.
type wideBookError book

func (e wideBookError) Error() string {
	return fmt.Sprintf("bid %s and ask %s are more than 1%% apart", e.bid, e.ask)
}

// FromBook returns mid as the price, or a wide book with an error. bid must not be above ask.
func FromBook(bid, ask, mid price.Price) Result {
	if ask.Within(bid, maxSpread) {
		return withPrice(mid)
	}
	result := Failed(wideBookError{bid, ask})
	result.wide = book{bid, ask}
	return result
}

func isWide(s Result) bool { return s.wide != book{} }

// bidAndAsk returns the bid and ask of a wide book in the pair's currency. For any other result, both are its price.
func bidAndAsk(s Result) (bid, ask price.Price) {
	if isWide(s) {
		bid, _ = s.wide.bid.Capped(s.Cap)
		ask, _ = s.wide.ask.Capped(s.Cap)
		return converted(bid, s.Conversion), converted(ask, s.Conversion)
	}
	return s.Price, s.Price
}

// HasPriceOrBook reports whether a result is a price or a wide book.
func HasPriceOrBook(s Result) bool {
	bid, _ := bidAndAsk(s)
	return !bid.IsZero()
}

// nearestTo returns the price between a result's bid and ask that is nearest to p, or zero if it has neither.
func nearestTo(p price.Price, s Result) price.Price {
	bid, ask := bidAndAsk(s)
	return price.Min(price.Max(p, bid), ask)
}

// supports reports whether a result's price, or any price in its wide book, agrees with p.
func supports(s Result, p price.Price, ppm uint64) bool {
	return nearestTo(p, s).Within(p, ppm)
}

// IsUsable reports whether a result is a price, or a wide book whose spread is within a tolerance in ppm.
func IsUsable(s Result, tolerance uint64) bool { return withSpreadUpTo(s, tolerance).Err == nil }

// withSpreadUpTo prices a wide book at its midpoint, if its spread is at most ppm.
func withSpreadUpTo(s Result, ppm uint64) Result {
	if !isWide(s) || !HasPriceOrBook(s) || !s.wide.ask.Within(s.wide.bid, ppm) {
		return s
	}
	mid := s.wide.bid.Middle(s.wide.ask).Div(one, price.ComputedDigits) // halving can add a digit
	mid, s.Uncapped = mid.Capped(s.Cap)
	s.Price, s.wide, s.Err = converted(mid, s.Conversion), book{}, nil
	if c := s.Conversion; c != nil {
		s.Conversion = &price.Conversion{Pair: c.Pair, Price: mid, Leg: c.Leg}
	}
	return s
}

// withObjectingBooks gives each wide book that doesn't support p its nearer side as a price. A book that does gets
// none, because it may be wide enough to support anything.
func withObjectingBooks(results []Result, p price.Price, ppm uint64) []Result {
	results = slices.Clone(results)
	for i, s := range results {
		if !supports(s, p, ppm) {
			results[i].Price = nearestTo(p, s)
		}
	}
	return results
}
