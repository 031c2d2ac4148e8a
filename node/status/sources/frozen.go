package sources

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file finds prices that a source has stopped updating. Such a source still responds, and may stay close to the
// others for hours, so it would otherwise look healthy.
//
// For example, kraken has returned exactly 3000 for ETH-USD in each 10-minute round for an hour. If the other sources
// are at 3003 and kraken's BTC-USD is moving, the market is just quiet. If they are at 3030, or if none of kraken's
// prices has moved in that hour, the price is frozen. It stays frozen until it changes.

const (
	// A price can be considered frozen once it has been unchanged for both frozenSeconds and frozenRounds.
	frozenSeconds = 60 * 60
	frozenRounds  = 6
	// A price within pegTolerance (ppm) of 1 is assumed to be a stablecoin or a wrapped token, and is never
	// considered frozen.
	pegTolerance = 10_000
	// quietTolerance is how closely (ppm) other sources must agree with an unchanged price to confirm that
	// the market is just quiet.
	quietTolerance = 2_500
)

var peg, _ = price.Parse("1") // never fails

// lastPrice is the last price that a source returned for a pair.
type lastPrice struct {
	price  price.Price
	since  consensus.Round // round in which this value first appeared
	rounds int             // number of rounds that repeated it
	frozen bool            // once set, stays set until the price changes
}

// recordPrice records the source's price for the pair that last belongs to.
func (s *sourceTracker) recordPrice(last *lastPrice, p price.Price, round consensus.Round) {
	switch {
	case p.IsZero(): // a failed fetch neither repeats the price nor changes it
	case p == last.price:
		last.rounds++
	case p.Within(peg, pegTolerance): // not tracked
		*last = lastPrice{}
	default:
		*last = lastPrice{price: p, since: round}
		s.lastMove = round
	}
}

// describeFrozen marks frozen prices and describes them, oldest first. It returns "" if none is frozen.
func (s *sourceTracker) describeFrozen(round consensus.Round) string {
	for i := range s.results {
		r := &s.results[i]
		r.last.frozen = r.last.frozen || s.isFrozen(r, round)
	}
	frozen := s.matching(func(r *pairResult) bool { return r.last.frozen })
	slices.SortStableFunc(frozen, func(a, b *pairResult) int { return cmp.Compare(a.last.since, b.last.since) })
	return describe(frozen, func(r *pairResult) string {
		return fmt.Sprintf("%s has been stuck at %s since %s", r.pair, r.last.price, input.FormatTime(r.last.since.Start()))
	})
}

// isFrozen reports whether a price fetched in this round is frozen. An unchanged price is attributed to a
// quiet market only if other sources confirm it and this source's other prices are moving.
func (s *sourceTracker) isFrozen(r *pairResult, round consensus.Round) bool {
	longAgo := func(then consensus.Round) bool { return round >= then+frozenSeconds }
	if r.round != round || r.missing || r.last.rounds < frozenRounds || !longAgo(r.last.since) {
		return false
	}
	return longAgo(s.lastMove) || r.alone || r.distance > quietTolerance
}
