package history

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// An overloaded node fetches only some of its pairs in a round. So the last answer for each pair is kept, and
// the state of a source follows from all of them.

// sourceTrackers follows all price sources from round to round.
type sourceTrackers struct {
	round    consensus.Round // of the last fetch
	trackers []sourceTracker // in the order of GP_SOURCES
	fetched  cursor          // over the pairs of sourceTracker.answers; bounded by GP_PAIRS
}

// sourceTracker follows one price source.
type sourceTracker struct {
	SourceState
	silentRounds int          // rounds in a row without any price
	answers      []lastAnswer // one for each pair that was ever fetched, ascending
	still        freezeDetector
}

// lastAnswer is what a source answered when a pair was last fetched.
type lastAnswer struct {
	pair     price.Pair
	round    consensus.Round
	err      error // why the price is missing
	missing  bool
	notAsked bool
	alone    bool  // no other source had a price
	distance int64 // from the median of the other sources, in millionths

	everHad   bool // the source has once had a price of the pair
	badRounds int  // fetches in a row with a far or missing price
	last      lastPrice
}

// recordRound takes the first fetch of a round. It has at least one quote.
func (t *sourceTrackers) recordRound(policy *consensus.Policy, round consensus.Round, quotes []price.Quote) {
	t.round = round
	if len(t.trackers) != len(quotes[0].Sources) {
		t.start(quotes[0].Sources)
	}
	for k := range quotes {
		q := &quotes[k]
		position := t.ensurePosition(q.Pair)
		all := mediansOf(q.Sources)
		for i := range t.trackers {
			t.trackers[i].recordAnswer(position, round, &q.Sources[i], &all)
		}
	}
	for i := range t.trackers {
		s := &t.trackers[i]
		s.Frozen = s.still.describeOldest(s.answers, round)
		s.NotAsked = s.countNotAsked(round)
		s.countSilence(i, quotes, len(policy.Pairs))
		s.Distance = 0
		s.Rounds = s.silentRounds
		if s.silentRounds == 0 {
			s.findProblem(round, policy.MaxDeviation)
		}
	}
}

func (t *sourceTrackers) start(sources []price.SourcePrice) {
	t.fetched = cursor{}
	t.trackers = make([]sourceTracker, len(sources))
	for i, s := range sources {
		t.trackers[i] = sourceTracker{SourceState: SourceState{Source: s.Source}, still: newFreezeDetector()}
	}
}

// ensurePosition returns where the answers for a pair are, and makes room for them if necessary.
func (t *sourceTrackers) ensurePosition(pair price.Pair) int {
	position, known := t.fetched.find(pair)
	if known {
		return position
	}
	t.fetched.pairs = slices.Insert(t.fetched.pairs, position, pair)
	for i := range t.trackers {
		t.trackers[i].answers = slices.Insert(t.trackers[i].answers, position, lastAnswer{pair: pair})
	}
	return position
}

func (s *sourceTracker) recordAnswer(
	position int, round consensus.Round, source *price.SourcePrice, all *medians,
) {
	a := &s.answers[position]
	a.round = round
	a.err = source.Err
	a.missing = source.Price.IsZero()
	a.notAsked = a.missing && errors.Is(source.Err, price.ErrNotAsked)
	a.alone = all.prices == 1
	a.distance = all.distance(source.Price)
	a.everHad = a.everHad || !a.missing
	s.still.recordPrice(&a.last, source.Price, round)
}

func (s *sourceTracker) countNotAsked(round consensus.Round) int {
	count := 0
	for i := range s.answers {
		if a := &s.answers[i]; a.notAsked && a.round == round {
			count++
		}
	}
	return count
}

// countSilence counts a round in which source i gave no price. The round does not count if the source was
// only asked for pairs that it lacks, while it may have other pairs of the node.
func (s *sourceTracker) countSilence(i int, quotes []price.Quote, pairs int) {
	hasPrice := func(q price.Quote) bool { return !q.Sources[i].Price.IsZero() }
	switch {
	case slices.ContainsFunc(quotes, hasPrice):
		s.silentRounds = 0
	case hasFailed(i, quotes) || s.lacksAll(pairs):
		s.silentRounds++
		s.Problem = fmt.Sprintf("no price: %v", firstError(i, quotes))
	}
}

// lacksAll reports whether the source has said of each of the node's pairs that it does not have it.
func (s *sourceTracker) lacksAll(pairs int) bool {
	mayHave := func(a lastAnswer) bool { return !errors.Is(a.err, price.ErrNoSuchPair) }
	return len(s.answers) >= pairs && !slices.ContainsFunc(s.answers, mayHave)
}

// hasFailed reports whether source i, which gave no price, was asked for a pair that it may have.
func hasFailed(i int, quotes []price.Quote) bool {
	return slices.ContainsFunc(quotes, func(q price.Quote) bool {
		err := q.Sources[i].Err
		return !errors.Is(err, price.ErrNotAsked) && !errors.Is(err, price.ErrNoSuchPair)
	})
}

// firstError returns the error of source i for the first pair that it was asked for.
func firstError(i int, quotes []price.Quote) error {
	for _, q := range quotes {
		if err := q.Sources[i].Err; !errors.Is(err, price.ErrNotAsked) {
			return err
		}
	}
	return quotes[0].Sources[i].Err
}

// findProblem counts the round's far and missing prices, and describes the problem that has lasted longest.
func (s *sourceTracker) findProblem(round consensus.Round, maxDeviation uint64) {
	var worst *lastAnswer
	for i := range s.answers {
		a := &s.answers[i]
		if a.notAsked || !a.everHad { // the source may not list the pair
			continue
		}
		if a.round == round {
			a.countRound(maxDeviation)
		}
		s.Distance = max(s.Distance, a.distance)
		if a.badRounds > s.Rounds {
			s.Rounds = a.badRounds
			worst = a
		}
	}
	if worst != nil {
		s.Problem = worst.problem()
	}
}

func (a *lastAnswer) countRound(maxDeviation uint64) {
	if a.missing || a.distance > int64(maxDeviation) {
		a.badRounds++
	} else {
		a.badRounds = 0
	}
}

func (a *lastAnswer) problem() string {
	if a.missing {
		return fmt.Sprintf("no price of %s: %v", a.pair, a.err)
	}
	return fmt.Sprintf("%s is %s from the others", a.pair, global.Percent(a.distance, 2))
}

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
