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

// An overloaded node fetches only some of its pairs in each round. A source's state is therefore derived from
// the most recent result for every pair, not just from the last fetch.

// sourceTrackers tracks the health of all price sources across rounds.
type sourceTrackers struct {
	round    consensus.Round // round of the last fetch
	trackers []sourceTracker // in GP_SOURCES order
	fetched  cursor          // indexes sourceTracker.results; bounded by GP_PAIRS
}

// sourceTracker tracks the health of one price source.
type sourceTracker struct {
	SourceState
	emptyRounds int          // consecutive rounds without any price
	results     []pairResult // one per pair fetched so far, sorted by pair
	freeze      freezeDetector
}

// pairResult is a source's most recent result for a pair.
type pairResult struct {
	pair     price.Pair
	round    consensus.Round
	err      error // why the price is missing
	missing  bool
	skipped  bool
	alone    bool  // no other source had a price
	distance int64 // deviation from the other sources' median, in ppm

	everPriced bool // the source has returned a price for this pair at least once
	badRounds  int  // consecutive fetches with an outlier or no price
	last       lastPrice
}

// recordRound updates the trackers from a round's first fetch. quotes must not be empty.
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
			t.trackers[i].recordResult(position, round, &q.Sources[i], &all)
		}
	}
	for i := range t.trackers {
		s := &t.trackers[i]
		s.Frozen = s.freeze.describeOldest(s.results, round)
		s.NotAsked = s.countSkipped(round)
		s.countEmptyRound(i, quotes, len(policy.Pairs))
		s.Distance = 0
		s.Rounds = s.emptyRounds
		if s.emptyRounds == 0 {
			s.findProblem(round, policy.MaxDeviation)
		}
	}
}

func (t *sourceTrackers) start(sources []price.SourcePrice) {
	t.fetched = cursor{}
	t.trackers = make([]sourceTracker, len(sources))
	for i, s := range sources {
		t.trackers[i] = sourceTracker{SourceState: SourceState{Source: s.Source}, freeze: newFreezeDetector()}
	}
}

// ensurePosition returns a pair's index in each tracker's results, inserting an entry if the pair is new.
func (t *sourceTrackers) ensurePosition(pair price.Pair) int {
	position, known := t.fetched.find(pair)
	if known {
		return position
	}
	t.fetched.pairs = slices.Insert(t.fetched.pairs, position, pair)
	for i := range t.trackers {
		t.trackers[i].results = slices.Insert(t.trackers[i].results, position, pairResult{pair: pair})
	}
	return position
}

func (s *sourceTracker) recordResult(
	position int, round consensus.Round, source *price.SourcePrice, all *medians,
) {
	a := &s.results[position]
	a.round = round
	a.err = source.Err
	a.missing = source.Price.IsZero()
	a.skipped = a.missing && errors.Is(source.Err, price.ErrNotAsked)
	a.alone = all.prices == 1
	a.distance = all.distance(source.Price)
	a.everPriced = a.everPriced || !a.missing
	s.freeze.recordPrice(&a.last, source.Price, round)
}

func (s *sourceTracker) countSkipped(round consensus.Round) int {
	count := 0
	for i := range s.results {
		if a := &s.results[i]; a.skipped && a.round == round {
			count++
		}
	}
	return count
}

// countEmptyRound updates the number of consecutive rounds in which source i returned no prices. It ignores a
// round in which the source was queried only for pairs that it does not list, unless it lists none of the
// node's pairs.
func (s *sourceTracker) countEmptyRound(i int, quotes []price.Quote, pairs int) {
	hasPrice := func(q price.Quote) bool { return !q.Sources[i].Price.IsZero() }
	switch {
	case slices.ContainsFunc(quotes, hasPrice):
		s.emptyRounds = 0
	case hasFailed(i, quotes) || s.listsNoPairs(pairs):
		s.emptyRounds++
		s.Problem = fmt.Sprintf("no price: %v", firstError(i, quotes))
	}
}

// listsNoPairs reports whether the source has rejected every one of the node's pairs as unknown.
func (s *sourceTracker) listsNoPairs(pairs int) bool {
	mayHave := func(a pairResult) bool { return !errors.Is(a.err, price.ErrNoSuchPair) }
	return len(s.results) >= pairs && !slices.ContainsFunc(s.results, mayHave)
}

// hasFailed reports whether source i, which returned no prices, had a real failure, as opposed to skipping a
// pair or not listing it.
func hasFailed(i int, quotes []price.Quote) bool {
	return slices.ContainsFunc(quotes, func(q price.Quote) bool {
		err := q.Sources[i].Err
		return !errors.Is(err, price.ErrNotAsked) && !errors.Is(err, price.ErrNoSuchPair)
	})
}

// firstError returns source i's error for the first pair that it was queried for.
func firstError(i int, quotes []price.Quote) error {
	for _, q := range quotes {
		if err := q.Sources[i].Err; !errors.Is(err, price.ErrNotAsked) {
			return err
		}
	}
	return quotes[0].Sources[i].Err
}

// findProblem updates the per-pair counts of outliers and missing prices, and reports the longest-running
// problem.
func (s *sourceTracker) findProblem(round consensus.Round, maxDeviation uint64) {
	var worst *pairResult
	for i := range s.results {
		a := &s.results[i]
		if a.skipped || !a.everPriced { // the source may not list the pair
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

func (a *pairResult) countRound(maxDeviation uint64) {
	if a.missing || a.distance > int64(maxDeviation) {
		a.badRounds++
	} else {
		a.badRounds = 0
	}
}

func (a *pairResult) problem() string {
	if a.missing {
		return fmt.Sprintf("no price for %s: %v", a.pair, a.err)
	}
	return fmt.Sprintf("%s is %s away from the other sources", a.pair, global.Percent(a.distance, 2))
}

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

// freezeDetector detects prices that one source has stopped updating.
type freezeDetector struct {
	peg      price.Price     // 1
	lastMove consensus.Round // last round in which any unpegged price changed
}

// lastPrice is the last price that a source returned for a pair.
type lastPrice struct {
	price  price.Price
	since  consensus.Round // round in which this value first appeared
	rounds int             // number of rounds that repeated it
	frozen bool            // once set, stays set until the price changes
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

// describeOldest marks frozen prices and describes the one that has been unchanged the longest. It returns ""
// if none is frozen.
func (s *freezeDetector) describeOldest(results []pairResult, round consensus.Round) string {
	var oldest *pairResult
	for i := range results {
		a := &results[i]
		a.last.frozen = a.last.frozen || s.isFrozen(a, round)
		if a.last.frozen && (oldest == nil || isOlder(a, oldest)) {
			oldest = a
		}
	}
	if oldest == nil {
		return ""
	}
	since := input.FormatTime(oldest.last.since.Start())
	return fmt.Sprintf("%s has been stuck at %s since %s", oldest.pair, oldest.last.price, since)
}

// isFrozen reports whether a price fetched in this round is frozen. An unchanged price is attributed to a
// quiet market only if other sources confirm it and this source's other prices are moving.
func (s *freezeDetector) isFrozen(a *pairResult, round consensus.Round) bool {
	longAgo := func(r consensus.Round) bool { return round >= r+frozenSeconds }
	if a.round != round || a.missing || a.last.rounds < frozenRounds || !longAgo(a.last.since) {
		return false
	}
	return longAgo(s.lastMove) || a.alone || a.distance > quietTolerance
}

// isOlder orders results by the age of their price, breaking ties by pair so that the order is deterministic.
func isOlder(a, b *pairResult) bool {
	return a.last.since < b.last.since || a.last.since == b.last.since && a.pair < b.pair
}
