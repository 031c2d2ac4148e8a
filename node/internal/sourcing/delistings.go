package sourcing

import "github.com/gossip-price/gossip-price/global/price"

// Delistings names the pairs that a source has stopped listing. It exports neither fields nor methods, so a released
// struct can embed it without adding to the public API.
type Delistings struct{ pairs *[]price.Pair } // a pointer keeps that struct comparable

// NewDelistings returns the Delistings for pairs.
func NewDelistings(pairs []price.Pair) Delistings {
	if len(pairs) == 0 {
		return Delistings{}
	}
	return Delistings{&pairs}
}

func (d Delistings) delistedPairs() []price.Pair {
	if d.pairs == nil {
		return nil
	}
	return *d.pairs
}

// Delisted returns the pairs of a value that embeds Delistings.
func Delisted(state interface{ delistedPairs() []price.Pair }) []price.Pair {
	return state.delistedPairs()
}
