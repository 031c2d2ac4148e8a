package spending

import (
	"cmp"
	"math/big"
)

// Charge is the evidence of what one nonce has cost, in wei. A field is nil until it is known.
type Charge struct {
	Offered    *big.Int            // the most that its transactions may pay for gas
	Gas, Total *big.Int            // according to the receipt, without and with a rollup's fees
	Assumed    *big.Int            // the part of Total that counts if no provider has seen the balance fall
	Drops      map[string]*big.Int // how much the balance fell, according to each provider
}

// isReservation reports whether nothing shows yet that the nonce has been paid for.
func (c Charge) isReservation() bool { return c.Offered != nil && c.Gas == nil && c.drop() == nil }

// drop returns the smallest drop, so that one provider can't use up the daily limit for the others.
func (c Charge) drop() (smallest *big.Int) {
	for _, drop := range c.Drops {
		if smallest == nil || drop.Cmp(smallest) < 0 {
			smallest = drop
		}
	}
	return smallest
}

// unexplainedDrop returns the drop if it exceeds both the offer and the receipt, and zero otherwise.
func (c Charge) unexplainedDrop() *big.Int {
	drop := c.drop()
	exceeds := func(limit *big.Int) bool { return limit == nil || drop.Cmp(limit) > 0 }
	if drop != nil && exceeds(c.Offered) && exceeds(c.Total) {
		return drop
	}
	return new(big.Int)
}

// cost returns what a nonce counts for: the drop in the balance, and at least the receipt's gas. An unexplained drop
// counts only if an adjacent nonce has a similar one, because hidden fees recur, unlike withdrawals or wrong balances.
func (l *Ledger) cost(nonce uint64) *big.Int {
	c := l.charges[nonce]
	neighbors := new(big.Int).Add(l.charges[nonce-1].unexplainedDrop(), l.charges[nonce+1].unexplainedDrop())
	switch drop := c.drop(); {
	case drop == nil:
		return cmp.Or(c.Assumed, c.Offered, new(big.Int))
	case c.unexplainedDrop().Cmp(neighbors.Mul(neighbors, big.NewInt(similarFactor))) > 0:
		return cmp.Or(c.Total, c.Offered)
	case c.Gas != nil && c.Gas.Cmp(drop) > 0:
		return c.Gas
	default:
		return drop
	}
}
