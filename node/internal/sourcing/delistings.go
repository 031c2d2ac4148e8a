package sourcing

import "github.com/gossip-price/gossip-price/global/price"

// Delisted describes the pairs that a source used to price, and no longer lists.
type Delisted struct {
	Pairs  []price.Pair
	Rounds int // the longest time without a good price for one of them
}

// Delistings holds a Delisted. It exports neither fields nor methods, so a released struct can embed it without adding
// to the public API.
type Delistings struct{ held *Delisted } // a pointer keeps that struct comparable

// Hold returns the Delistings for d.
func Hold(d Delisted) Delistings {
	if len(d.Pairs) == 0 {
		return Delistings{}
	}
	return Delistings{&d}
}

func (d Delistings) delisted() Delisted {
	if d.held == nil {
		return Delisted{}
	}
	return *d.held
}

// DelistedOf returns the Delisted of a value that embeds Delistings.
func DelistedOf(state interface{ delisted() Delisted }) Delisted { return state.delisted() }
