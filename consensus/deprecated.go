package consensus

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Member reports whether an address is currently a member, according to the system clock. The engine never
// calls it. To check a signature, use [Policy.In] with the round that was signed.
//
// Deprecated: Use [Policy.At] or [Policy.In], which take the time from the caller.
func (p *Policy) Member(a signing.Address) bool { return p.At(time.Now()).Has(a) }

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

// Lacks is LacksAny for a single pair.
//
// Deprecated: Use [Want.LacksAny].
func (w *Want) Lacks(r Round, pair price.Pair) bool { return w.LacksAny(r, []price.Pair{pair}) }

// SortPairs sorts pairs into their [Attempt.FetchOrder].
//
// Deprecated: Use [Attempt.FetchOrder].
func (a Attempt) SortPairs(pairs []price.Pair) { sortByHash(a, pairs, appendPair) }
