package source

import (
	"errors"
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// sourceResult is one source's result for a pair, as the rules see it: a price, a wide book, or neither.
type sourceResult struct {
	price.SourcePrice
	// wide is set if only its spread keeps the source from having a price. It is in the source's own currency.
	// Books widen in a crash, so the rules still use it: it can contradict a price, and a median's tolerance can
	// accept its midpoint.
	wide book
}

func pricedResult(p price.Price) sourceResult {
	return sourceResult{SourcePrice: price.SourcePrice{Price: p}}
}

func failedResult(err error) sourceResult {
	return sourceResult{SourcePrice: price.SourcePrice{Err: err}}
}

// discard replaces a result's price or wide book with an error.
func (s *sourceResult) discard(err error) { s.Price, s.wide, s.Err = price.Price{}, book{}, err }

// toSourcePrices returns the part of the results that callers see.
func toSourcePrices(results []sourceResult) []price.SourcePrice {
	sources := make([]price.SourcePrice, len(results))
	for i, s := range results {
		sources[i] = s.SourcePrice
	}
	return sources
}

// fromSourcePrices reverses toSourcePrices, except that the wide books are lost.
func fromSourcePrices(sources []price.SourcePrice) []sourceResult {
	results := make([]sourceResult, len(sources))
	for i, s := range sources {
		results[i].SourcePrice = s
	}
	return results
}

func hasPrice(s sourceResult) bool { return !s.Price.IsZero() }

// legOf returns the leg that a result was converted with, or nil if it is direct.
func legOf(s sourceResult) *price.Quote {
	if s.Conversion == nil {
		return nil
	}
	return s.Conversion.Leg
}

func isDirect(s sourceResult) bool { return s.Conversion == nil }

func isUnlisted(s sourceResult) bool { return errors.Is(s.Err, price.ErrNoSuchPair) }

func filter(results []sourceResult, keep func(sourceResult) bool) []sourceResult {
	return slices.DeleteFunc(slices.Clone(results), func(s sourceResult) bool { return !keep(s) })
}
