package consensus

import (
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// NewWant is a slower variant of NewWantByCertificates. have reports whether the node has a certificate for a
// round and pair, and is called in ascending round order.
//
// Deprecated: Use [Policy.NewWantByCertificates].
func (p *Policy) NewWant(from, until Round, have func(Round, price.Pair) bool) ([]byte, error) {
	certified := func(yield func(Round, []price.Pair) bool) {
		for round := from; round <= until; round += p.roundLength() {
			missing := func(pair price.Pair) bool { return !have(round, pair) }
			if !yield(round, slices.DeleteFunc(slices.Clone(p.Pairs), missing)) {
				return
			}
		}
	}
	return p.NewWantByCertificates(from, until, certified)
}

// Lacks calls LacksAny with a single pair.
//
// Deprecated: Use [Want.LacksAny].
func (w *Want) Lacks(r Round, pair price.Pair) bool { return w.LacksAny(r, []price.Pair{pair}) }

// SortPairs sorts pairs into their [Attempt.FetchOrder].
//
// Deprecated: Use [Attempt.FetchOrder].
func (a Attempt) SortPairs(pairs []price.Pair) { sortByHash(a, pairs, appendPair) }
