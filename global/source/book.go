package source

import (
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// maxSpread is the widest spread at which a book's midpoint is a price under any rule, in ppm.
const maxSpread = 10_000

// book is the best bid and ask of a market.
type book struct{ bid, ask price.Price }

// wideBookError tells the caller why a wide book has no price. The rules read sourceResult.wide instead.
type wideBookError book

func (e wideBookError) Error() string {
	return fmt.Sprintf("bid %s and ask %s are more than 1%% apart", e.bid, e.ask)
}

// resultOfBook returns mid as the price, unless the book is crossed or wide. It must be the last check of a price,
// because the rules assume that a wide book is otherwise valid.
func resultOfBook(b book, mid price.Price) sourceResult {
	if b.bid.Compare(b.ask) > 0 {
		return failedResult(newRequestError(CauseMalformed, "bid %s is above ask %s", b.bid, b.ask))
	}
	if b.ask.Within(b.bid, maxSpread) {
		return pricedResult(mid)
	}
	result := failedResult(&requestError{
		error: wideBookError(b),
		cause: CauseMalformed,
		remedy: "To accept wider spreads, use GP_PRICERULE=median with at least three sources, " +
			"and set GP_MEDIANTOLERANCE (or the pair's tolerance in GP_FEEDS) above the spread.",
	})
	result.wide = b
	return result
}

func isWide(s sourceResult) bool { return s.wide != book{} }

// bookOf returns the bid and ask of a wide book in the pair's currency. For any other result, both are its price.
func bookOf(s sourceResult) (bid, ask price.Price) {
	if isWide(s) {
		return converted(s.wide.bid, s.Conversion), converted(s.wide.ask, s.Conversion)
	}
	return s.Price, s.Price
}

// hasBook reports whether a result is a price or a wide book.
func hasBook(s sourceResult) bool {
	bid, _ := bookOf(s)
	return !bid.IsZero()
}

// nearestTo returns the price in a result's book that is nearest to p, or zero if it has no book.
func nearestTo(p price.Price, s sourceResult) price.Price {
	bid, ask := bookOf(s)
	return price.Min(price.Max(p, bid), ask)
}

// supports reports whether a result's price, or any price in its wide book, agrees with p.
func supports(s sourceResult, p price.Price, ppm uint64) bool {
	return nearestTo(p, s).Within(p, ppm)
}

// withSpreadUpTo prices a wide book at its midpoint, if its spread is at most ppm.
func withSpreadUpTo(s sourceResult, ppm uint64) sourceResult {
	if !isWide(s) || !hasBook(s) || !s.wide.ask.Within(s.wide.bid, ppm) {
		return s
	}
	mid := s.wide.bid.Middle(s.wide.ask).Div(one, convertedDigits) // halving can add a digit
	s.Price, s.wide, s.Err = converted(mid, s.Conversion), book{}, nil
	if c := s.Conversion; c != nil {
		s.Conversion = &price.Conversion{Pair: c.Pair, Price: mid, Leg: c.Leg}
	}
	return s
}

// withObjectingBooks gives each wide book that doesn't support p its nearer side as a price. A book that does gets
// none, because it may be wide enough to support anything.
func withObjectingBooks(results []sourceResult, p price.Price, ppm uint64) []sourceResult {
	results = slices.Clone(results)
	for i, s := range results {
		if !supports(s, p, ppm) {
			results[i].Price = nearestTo(p, s)
		}
	}
	return results
}
