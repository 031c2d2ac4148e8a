package sources

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file derives each price source's State, which the sources check reports. An overloaded node fetches only
// some of its pairs in each round, so the state derives from the most recent result for every pair (result.go),
// not just from the last fetch.
//
// A source is examined at two levels. If it returned no price at all in a round, that is its problem, and the pairs'
// own problems are neither counted nor reported. Otherwise its problem is that of the pair that has had one longest.
//
// For example, kraken's ETH-USD has been 3% off for five rounds, and its SOL-USD has just failed once. Rounds is 5, and
// Problem names only ETH-USD. After two more failures, SOL-USD's problem is persistent, and is named too. If the next
// request then fails for all pairs, Rounds is 1, and Problem is "no price" with that error.
//
// Delisted pairs, frozen prices (frozen.go) and pairs that no other source confirms are reported separately.

// State is a price source's health as of the last round.
type State struct {
	Source   string
	Distance int64  // largest deviation of any pair from the other sources' median, in ppm
	Rounds   int    // consecutive rounds with the longest-running problem; 0 if there is none but a delisting
	Problem  string // description of that problem, followed by the source's other persistent ones
	Missing  bool   // that problem is a missing price, not an outlier
	Frozen   string // describes the prices unchanged for at least an hour and six rounds; empty if none
	NotAsked int    // pairs skipped because of the source's rate limit
	// Unconfirmed lists the pairs that have several sources but persistently get a price only from this one.
	// It is empty if there are none.
	Unconfirmed string
	Delisted    Delisted
}

// Delisted describes the pairs that a source used to price, and no longer lists.
type Delisted struct {
	Pairs  []price.Pair
	Rounds int // the longest time without a good price for one of them
}

// sourceTracker tracks the health of one price source.
type sourceTracker struct {
	State
	emptyRounds int             // consecutive rounds without any price
	results     []pairResult    // one per pair or leg that the source was used for, sorted by pair
	lastMove    consensus.Round // last round in which any unpegged price changed
}

// recordResult records the source's part of a quote.
func (s *sourceTracker) recordResult(round consensus.Round, q *price.Quote, source *price.SourcePrice, all *medians) {
	position := sort.Search(len(s.results), func(i int) bool { return s.results[i].pair >= q.Pair })
	if position == len(s.results) || s.results[position].pair != q.Pair {
		s.results = slices.Insert(s.results, position, pairResult{pair: q.Pair})
	}
	r := &s.results[position]
	r.update(round, q, source, all)
	switch {
	case source.Steady, r.halted, r.isUnlisted(): // the price isn't expected to move
		r.last = lastPrice{}
	case !source.Uncapped.IsZero(): // a cap doesn't move, but the price behind it should
		s.recordPrice(&r.last, source.Uncapped, round)
	case source.Conversion != nil: // a moving leg would hide a frozen market
		s.recordPrice(&r.last, source.Conversion.Price, round)
	default:
		s.recordPrice(&r.last, source.Price, round)
	}
}

// updateState derives the State, once a round's results have been recorded. hasFetchedAll says whether the node
// has fetched each of its pairs at least once. Until then, nobody can tell that a source lists none of them.
func (s *sourceTracker) updateState(round consensus.Round, maxDeviation uint64, hasFetchedAll bool) {
	s.Frozen = s.describeFrozen(round)
	s.NotAsked = len(s.matching(func(r *pairResult) bool { return r.skipped && r.round == round }))
	s.Unconfirmed = s.describeUnconfirmed()

	mayBeListed := func(r pairResult) bool { return !r.isUnlisted() }
	listsNone := hasFetchedAll && !slices.ContainsFunc(s.results, mayBeListed)
	s.countEmptyRound(round, listsNone)
	s.Distance, s.Rounds = 0, s.emptyRounds
	if s.emptyRounds == 0 {
		s.findPairProblems(round, maxDeviation)
	}

	s.Delisted = Delisted{}
	if !listsNone { // otherwise the source as a whole is reported
		s.Delisted = s.findDelisted()
	}
}

// countEmptyRound updates the number of consecutive rounds in which the source returned no prices. A price or a halt
// resets that number, and a failure raises it. It stays as it is if the source wasn't queried, or was queried only for
// pairs that it doesn't list. The exception is a source that lists none of the node's pairs, which counts as failing.
func (s *sourceTracker) countEmptyRound(round consensus.Round, listsNone bool) {
	var failure, unlisted error // the first of each kind
	isExcused := false
	for i := range s.results {
		switch r := &s.results[i]; {
		case r.round != round || r.skipped: // not queried in this round
		case !r.missing || errors.Is(r.err, price.ErrHalted): // the source works
			s.emptyRounds = 0
			return
		case r.halted: // another source's halt excuses this pair, but not the others
			isExcused = true
		case r.isUnlisted():
			unlisted = cmp.Or(unlisted, r.err)
		default:
			failure = cmp.Or(failure, r.err)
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

// findPairProblems counts each pair's bad rounds. It reports the longest-running problem, and then the other persistent
// ones, so that no pair hides another.
func (s *sourceTracker) findPairProblems(round consensus.Round, maxDeviation uint64) {
	var worst *pairResult
	for i := range s.results {
		r := &s.results[i]
		if !r.canBeFaulty() {
			continue
		}
		if r.round == round {
			r.countBadRound(maxDeviation)
		}
		s.Distance = max(s.Distance, r.distance)
		if r.badRounds > s.Rounds && !r.isDelisted() {
			s.Rounds = r.badRounds
			worst = r
		}
	}
	if worst == nil {
		return
	}
	problems := slices.Concat( // a wrong price matters more than a missing one
		[]*pairResult{worst},
		s.otherProblems(worst, func(r *pairResult) bool { return !r.missing }),
		s.otherProblems(worst, func(r *pairResult) bool { return r.missing }),
	)
	s.Problem, s.Missing = describe(problems, (*pairResult).problem), worst.missing
}

// otherProblems returns the persistent problems of one kind, newest first, except those that would repeat worst.
func (s *sourceTracker) otherProblems(worst *pairResult, isOfKind func(*pairResult) bool) []*pairResult {
	others := s.matching(func(r *pairResult) bool {
		isPersistent := r.canBeFaulty() && !r.isDelisted() && r.badRounds >= persistentRounds
		repeatsWorst := PairOf(r.pair) == PairOf(worst.pair) && r.missing == worst.missing
		return isPersistent && isOfKind(r) && !repeatsWorst
	})
	slices.SortStableFunc(others, func(a, b *pairResult) int { return cmp.Compare(a.badRounds, b.badRounds) })
	return others
}

func (s *sourceTracker) findDelisted() (d Delisted) {
	for _, r := range s.matching((*pairResult).isDelisted) {
		d.Pairs, d.Rounds = append(d.Pairs, r.pair), max(d.Rounds, r.badRounds)
	}
	return d
}

// describeUnconfirmed names the pairs for which this source has persistently been the only one with a price.
func (s *sourceTracker) describeUnconfirmed() string {
	alone := s.matching(func(r *pairResult) bool { return r.aloneRounds >= persistentRounds })
	switch len(alone) {
	case 0:
		return ""
	case 1:
		return string(alone[0].pair)
	}
	return fmt.Sprintf("%s and %s", alone[0].pair, global.Plural(len(alone)-1, "other pair"))
}

// matching returns the results with a finding. It omits a leg whose pair has the same finding.
func (s *sourceTracker) matching(hasFinding func(*pairResult) bool) (found []*pairResult) {
	for i := range s.results {
		if r := &s.results[i]; hasFinding(r) {
			found = append(found, r)
		}
	}
	return OncePerPair(found, func(r *pairResult) price.Pair { return r.pair })
}

// maxDescribed is the number of a source's pairs whose problems are described in full.
const maxDescribed = 3

// describe joins the descriptions of the first results, and counts the rest.
func describe(results []*pairResult, description func(*pairResult) string) string {
	var texts []string
	for _, r := range results[:min(len(results), maxDescribed)] {
		texts = append(texts, description(r))
	}
	if more := len(results) - maxDescribed; more > 0 {
		texts = append(texts, global.Plural(more, "other pair"))
	}
	return strings.Join(texts, ", and ")
}
