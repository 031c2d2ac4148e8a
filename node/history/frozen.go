package history

import (
	"fmt"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// A price stands still if it has not moved for frozenSeconds and for frozenRounds.
	frozenSeconds = 60 * 60
	frozenRounds  = 6
	// pegTolerance is how near to 1 a stablecoin or a wrapped coin is, in ppm. Its price may well stand still.
	pegTolerance = 10_000
	// quietTolerance is how near the other sources are to the price of a quiet market, in ppm.
	quietTolerance = 2_500
)

// freezeDetector finds the prices of one source that stand still.
type freezeDetector struct {
	peg      price.Price     // 1
	lastMove consensus.Round // of any price that is not pegged
}

// lastPrice is the last price that a source gave for a pair.
type lastPrice struct {
	price  price.Price
	since  consensus.Round // when it first came
	rounds int             // in which it came again
	frozen bool            // it was found to stand still; that holds until it moves
}

func newFreezeDetector() freezeDetector {
	one, _ := price.Parse("1") // never fails
	return freezeDetector{peg: one}
}

func (s *freezeDetector) recordPrice(last *lastPrice, p price.Price, round consensus.Round) {
	switch {
	case p.IsZero():
	case p == last.price:
		last.rounds++
	case p.Within(s.peg, pegTolerance):
		*last = lastPrice{}
	default:
		*last = lastPrice{price: p, since: round}
		s.lastMove = round
	}
}

// describeOldest marks the prices that are frozen in a round, and describes the oldest one, if there is any.
func (s *freezeDetector) describeOldest(answers []lastAnswer, round consensus.Round) string {
	var oldest *lastAnswer
	for i := range answers {
		a := &answers[i]
		a.last.frozen = a.last.frozen || s.isFrozen(a, round)
		if a.last.frozen && (oldest == nil || isOlder(a, oldest)) {
			oldest = a
		}
	}
	if oldest == nil {
		return ""
	}
	since := input.FormatTime(oldest.last.since.Start())
	return fmt.Sprintf("%s has not moved from %s since %s", oldest.pair, oldest.last.price, since)
}

// isFrozen reports whether a price of this round stands still. A market may be quiet: that is believed if
// other sources confirm the price, and other prices of this source move.
func (s *freezeDetector) isFrozen(a *lastAnswer, round consensus.Round) bool {
	longAgo := func(r consensus.Round) bool { return round >= r+frozenSeconds }
	if a.round != round || a.missing || a.last.rounds < frozenRounds || !longAgo(a.last.since) {
		return false
	}
	return longAgo(s.lastMove) || a.alone || a.distance > quietTolerance
}

// isOlder orders pairs by the age of their prices, and then by name, because a fetch has them in any order.
func isOlder(a, b *lastAnswer) bool {
	return a.last.since < b.last.since || a.last.since == b.last.since && a.pair < b.pair
}
