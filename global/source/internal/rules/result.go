package rules

import (
	"errors"
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// Result is one source's result for a pair, as the rules see it: a price, a wide book, or neither.
type Result struct {
	price.SourcePrice
	// wide is set if only its spread keeps the source from having a price. It is in the source's own currency.
	// Books widen in a crash, so the rules still use it: it can contradict a price, and a median's tolerance can
	// accept its midpoint.
	wide book
	// Cap is the source's cap in this round, in its own currency, or zero.
	Cap price.Price
	// WasUnlisted is true if the source's latest response didn't list the pair. It then has no vote while it is down.
	WasUnlisted bool
}

// withPrice returns a result with a price.
func withPrice(p price.Price) Result {
	return Result{SourcePrice: price.SourcePrice{Price: p}}
}

// Failed returns a result without a price.
func Failed(err error) Result {
	return Result{SourcePrice: price.SourcePrice{Err: err}}
}

// discard replaces a result's price or wide book with an error.
func (s *Result) discard(err error) { s.Price, s.wide, s.Err = price.Price{}, book{}, err }

// toSourcePrices returns the part of the results that callers see.
func toSourcePrices(results []Result) []price.SourcePrice {
	sources := make([]price.SourcePrice, len(results))
	for i, s := range results {
		sources[i] = s.SourcePrice
	}
	return sources
}

// fromSourcePrices reverses toSourcePrices, except that the wide books are lost.
func fromSourcePrices(sources []price.SourcePrice) []Result {
	results := make([]Result, len(sources))
	for i, s := range sources {
		results[i].SourcePrice = s
	}
	return results
}

func hasPrice(s Result) bool { return !s.Price.IsZero() }

// legOf returns the leg that a result was converted with, or nil if it is direct.
func legOf(s Result) *price.Quote {
	if s.Conversion == nil {
		return nil
	}
	return s.Conversion.Leg
}

func isDirect(s Result) bool { return s.Conversion == nil }

// IsUnlisted reports whether a source doesn't list the pair.
func IsUnlisted(s Result) bool { return errors.Is(s.Err, price.ErrNoSuchPair) }

// isAbsent reports whether the rules decide as if a source weren't configured for the pair.
func isAbsent(s Result) bool { return IsUnlisted(s) || s.WasUnlisted }

func filter(results []Result, keep func(Result) bool) []Result {
	kept := make([]Result, 0, len(results))
	for i := range results {
		if keep(results[i]) {
			kept = append(kept, results[i])
		}
	}
	return kept
}

// firstWithPrice returns the source of a price that a rule has chosen. There is one, because no rule averages.
func firstWithPrice(results []Result, p price.Price) Result {
	return results[slices.IndexFunc(results, func(s Result) bool { return s.Price == p })]
}

// ResultsOf restores the results behind a quote that a caller has handed back. A price.SourcePrice has no field for
// a wide book, so that comes from its error.
func ResultsOf(q *price.Quote) []Result {
	results := fromSourcePrices(q.Sources)
	for i, s := range results {
		if wide, ok := errors.AsType[wideBookError](s.Err); ok {
			results[i].wide = book(wide)
		}
	}
	return results
}

// discardedError says why the rules ignored a result.
type discardedError struct{ reason, remedy string }

func (e *discardedError) Error() string { return e.reason }

// Remedy returns what an operator should do. The health checks look for this method.
func (e *discardedError) Remedy() string { return e.remedy }
