package history

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/sourcing"
)

// An overloaded node fetches only some of its pairs in each round. A source's state is therefore derived from
// the most recent result for every pair, not just from the last fetch.

// sourceTrackers tracks the health of all price sources across rounds.
type sourceTrackers struct {
	round    consensus.Round  // round of the last fetch
	trackers []*sourceTracker // in order of first use
	fetched  cursor           // the pairs fetched so far; bounded by GP_PAIRS

	thin map[price.Pair]thinPair // bounded by GP_PAIRS and their legs
}

// sourceTracker tracks the health of one price source.
type sourceTracker struct {
	SourceState
	emptyRounds int          // consecutive rounds without any price
	pairs       cursor       // indexes results
	results     []pairResult // one per pair or leg that the source was used for, sorted by pair
	freeze      freezeDetector
}

// pairResult is a source's most recent result for a pair.
type pairResult struct {
	pair     price.Pair // or a leg's name
	round    consensus.Round
	err      error // why the price is missing
	missing  bool
	skipped  bool
	halted   bool
	alone    bool  // no other source had a price
	distance int64 // deviation from the other sources' median, in ppm

	everPriced  bool // the source has returned a price for this pair at least once
	badRounds   int  // consecutive fetches with an outlier or no price
	unlisted    int  // fetches that found the pair unlisted, since its last price
	failures    int  // consecutive fetches with any other error
	aloneRounds int  // consecutive fetches in which only this one of several sources had a price
	last        lastPrice
}

// recordRound updates the trackers from a round's first fetch.
func (t *sourceTrackers) recordRound(policy *consensus.Policy, round consensus.Round, quotes []price.Quote) {
	t.round = round
	for i := range quotes {
		t.fetched.insert(quotes[i].Pair)
	}
	quotes = sourcing.WithLegs(quotes)
	for k := range quotes {
		q := &quotes[k]
		t.recordThin(q)
		all := mediansOf(q)
		for i := range q.Sources {
			t.tracker(q.Sources[i].Source).recordResult(round, q, &q.Sources[i], &all)
		}
	}
	for _, s := range t.trackers {
		s.Frozen = s.freeze.describeFrozen(s.results, round)
		s.NotAsked = len(matching(s.results, func(a *pairResult) bool { return a.skipped && a.round == round }))
		s.Unconfirmed = s.describeUnconfirmed()
		listsNone := len(t.fetched.pairs) >= len(policy.Pairs) && !slices.ContainsFunc(s.results, mayBeListed)
		s.countEmptyRound(round, listsNone)
		s.Distance = 0
		s.Rounds = s.emptyRounds
		if s.emptyRounds == 0 {
			s.findProblem(round, policy.MaxDeviation)
		}
		s.delistings = delistings{}
		if !listsNone { // otherwise the source itself is of no use
			s.delistings = sourcing.Hold(s.findDelisted())
		}
	}
}

// tracker returns a source's tracker, creating it on first use.
func (t *sourceTrackers) tracker(name string) *sourceTracker {
	for _, s := range t.trackers {
		if s.Source == name {
			return s
		}
	}
	s := &sourceTracker{SourceState: SourceState{Source: name}, freeze: newFreezeDetector()}
	t.trackers = append(t.trackers, s)
	return s
}

// insert returns a pair's position, adding the pair if it is new.
func (c *cursor) insert(pair price.Pair) (position int, isNew bool) {
	position, known := c.find(pair)
	if !known {
		c.pairs = slices.Insert(c.pairs, position, pair)
	}
	return position, !known
}

func (s *sourceTracker) recordResult(round consensus.Round, q *price.Quote, source *price.SourcePrice, all *medians) {
	position, isNew := s.pairs.insert(q.Pair)
	if isNew {
		s.results = slices.Insert(s.results, position, pairResult{pair: q.Pair})
	}
	a := &s.results[position]
	a.round = round
	a.err = source.Err
	a.missing = source.Price.IsZero()
	a.skipped = a.missing && errors.Is(source.Err, price.ErrNotAsked)
	a.halted = a.missing && isHalted(q, source)
	a.alone = all.prices == 1
	a.distance = all.distance(source.Price)
	a.everPriced = a.everPriced || !a.missing
	a.countAlone(q)
	a.countListing()
	switch {
	case source.Steady, a.halted, a.isUnlisted():
		a.last = lastPrice{}
	case source.Conversion != nil: // a moving leg would hide a frozen market
		s.freeze.recordPrice(&a.last, source.Conversion.Price, round)
	default:
		s.freeze.recordPrice(&a.last, source.Price, round)
	}
}

func (a *pairResult) countListing() {
	switch {
	case !a.missing:
		a.unlisted, a.failures = 0, 0
	case a.isUnlisted():
		a.unlisted, a.failures = a.unlisted+1, 0
	case !a.skipped:
		a.failures++
	}
}

func (a *pairResult) isUnlisted() bool { return errors.Is(a.err, price.ErrNoSuchPair) }

func mayBeListed(a pairResult) bool { return !a.isUnlisted() }

// persistentRounds is how many fetches make a problem persistent, as in the sources check.
const persistentRounds = 3

// isDelisted reports whether the source used to price the pair, and no longer lists it. One failed request doesn't
// change that, but a persistent failure is reported as such.
func (a *pairResult) isDelisted() bool {
	return a.everPriced && a.unlisted >= persistentRounds && a.failures < persistentRounds
}

func (s *sourceTracker) findDelisted() (d sourcing.Delisted) {
	for _, a := range matching(s.results, (*pairResult).isDelisted) {
		d.Pairs, d.Rounds = append(d.Pairs, a.pair), max(d.Rounds, a.badRounds)
	}
	return d
}

// unconfirmedRounds is how long the other sources may fail before a pair counts as having only one source.
const unconfirmedRounds = 3

// countAlone counts the fetches in which the pair's price rested on this source alone. If no other source lists
// the pair, waiting won't help, so that counts in full at once.
func (a *pairResult) countAlone(q *price.Quote) {
	mayRecover := func(s price.SourcePrice) bool { return s.Price.IsZero() && !errors.Is(s.Err, price.ErrNoSuchPair) }
	switch {
	case a.missing || !a.alone || len(q.Sources) == 1 || q.Price.IsZero():
		a.aloneRounds = 0
	case slices.ContainsFunc(q.Sources, mayRecover):
		a.aloneRounds++
	default:
		a.aloneRounds = unconfirmedRounds
	}
}

// matching returns the results with a finding. It omits a leg whose pair has the same finding.
func matching(results []pairResult, hasFinding func(*pairResult) bool) (found []*pairResult) {
	for i := range results {
		if hasFinding(&results[i]) {
			found = append(found, &results[i])
		}
	}
	return sourcing.Distinct(found, func(a *pairResult) price.Pair { return a.pair })
}

func (s *sourceTracker) describeUnconfirmed() string {
	alone := matching(s.results, func(a *pairResult) bool { return a.aloneRounds >= unconfirmedRounds })
	switch len(alone) {
	case 0:
		return ""
	case 1:
		return string(alone[0].pair)
	}
	return fmt.Sprintf("%s and %s", alone[0].pair, global.Plural(len(alone)-1, "other pair"))
}

// countEmptyRound updates the number of consecutive rounds in which the source returned no prices. It ignores a
// round in which the source was queried only for pairs that it does not list, unless it lists none of its
// pairs. That is known only once all of the node's pairs have been fetched.
func (s *sourceTracker) countEmptyRound(round consensus.Round, listsNone bool) {
	var failure, unlisted error
	isExcused := false
	for i := range s.results {
		switch a := &s.results[i]; {
		case a.round != round || a.skipped:
		case !a.missing || errors.Is(a.err, price.ErrHalted):
			s.emptyRounds = 0
			return
		case a.halted: // another source's halt excuses this pair, but not the others
			isExcused = true
		case a.isUnlisted() && unlisted == nil:
			unlisted = a.err
		case !a.isUnlisted() && failure == nil:
			failure = a.err
		}
	}
	if failure == nil && listsNone {
		failure = unlisted
	}
	if failure != nil {
		s.emptyRounds++
		s.Problem, s.Missing = fmt.Sprintf("no price: %v", failure), true
	} else if isExcused {
		s.emptyRounds = 0
	}
}

// findProblem updates the per-pair counts of outliers and failures. It reports the longest-running problem, and then
// the other persistent ones, so that no pair hides another.
func (s *sourceTracker) findProblem(round consensus.Round, maxDeviation uint64) {
	var worst *pairResult
	for i := range s.results {
		a := &s.results[i]
		if !a.isJudged() {
			continue
		}
		if a.round == round {
			a.countRound(maxDeviation)
		}
		s.Distance = max(s.Distance, a.distance)
		if a.badRounds > s.Rounds && !a.isDelisted() {
			s.Rounds = a.badRounds
			worst = a
		}
	}
	if worst == nil {
		return
	}
	problems := []*pairResult{worst}
	for _, missing := range []bool{false, true} { // a wrong price matters more than a missing one
		others := matching(s.results, func(a *pairResult) bool {
			isWorst := sourcing.PairOf(a.pair) == sourcing.PairOf(worst.pair) && a.missing == worst.missing
			return a.isJudged() && !a.isDelisted() && a.badRounds >= persistentRounds && a.missing == missing && !isWorst
		})
		slices.SortStableFunc(others, func(a, b *pairResult) int { return cmp.Compare(a.badRounds, b.badRounds) }) // newest first
		problems = append(problems, others...)
	}
	s.Problem, s.Missing = describe(problems, (*pairResult).problem), worst.missing
}

// maxDescribed is the number of a source's pairs whose problems are described in full.
const maxDescribed = 3

// describe joins the descriptions of the first results, and counts the rest.
func describe(results []*pairResult, description func(*pairResult) string) string {
	var texts []string
	for _, a := range results[:min(len(results), maxDescribed)] {
		texts = append(texts, description(a))
	}
	if more := len(results) - maxDescribed; more > 0 {
		texts = append(texts, global.Plural(more, "other pair"))
	}
	return strings.Join(texts, ", and ")
}

// isJudged reports whether the result can count against the source. One that never had a price may be unlisted.
func (a *pairResult) isJudged() bool { return a.everPriced && !a.skipped }

func (a *pairResult) countRound(maxDeviation uint64) {
	if a.missing && !a.halted || a.distance > int64(maxDeviation) {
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

// describeFrozen marks frozen prices and describes them, oldest first. It returns "" if none is frozen.
func (s *freezeDetector) describeFrozen(results []pairResult, round consensus.Round) string {
	for i := range results {
		a := &results[i]
		a.last.frozen = a.last.frozen || s.isFrozen(a, round)
	}
	frozen := matching(results, func(a *pairResult) bool { return a.last.frozen })
	slices.SortStableFunc(frozen, func(a, b *pairResult) int { return cmp.Compare(a.last.since, b.last.since) })
	return describe(frozen, func(a *pairResult) string {
		return fmt.Sprintf("%s has been stuck at %s since %s", a.pair, a.last.price, input.FormatTime(a.last.since.Start()))
	})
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
