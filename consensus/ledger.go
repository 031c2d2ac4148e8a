package consensus

import (
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

// ledger tracks the outcome of each configured pair in each round. Its slices are parallel to pairs, which
// keeps lookups cheap: there can be 1,000 pairs, and every message queries them.
type ledger struct {
	pairs    []price.Pair        // GP_PAIRS, sorted
	outcomes map[Round][]outcome // bounded by pruneRounds; in a missing round, every pair is undecided
	last     []LastPrice         // zero if the pair has no certificate
}

// outcome is the state of a pair in a round.
type outcome uint8

const (
	undecided outcome = iota
	notDue            // still open, but not observed again
	certified
)

func newLedger(pairs []price.Pair) ledger {
	return ledger{pairs: pairs, outcomes: map[Round][]outcome{}, last: make([]LastPrice, len(pairs))}
}

// openPairs returns, in sorted order, the configured pairs that have no certificate in the round (rule 1.1).
func (l *ledger) openPairs(round Round) []price.Pair { return l.pairsWith(round, undecided, notDue) }

// pairsWith returns, in sorted order, the pairs whose outcome in the round is one of wanted.
func (l *ledger) pairsWith(round Round, wanted ...outcome) []price.Pair {
	pairs := make([]price.Pair, 0, len(l.pairs))
	for i, o := range l.outcomesIn(round) {
		if slices.Contains(wanted, o) {
			pairs = append(pairs, l.pairs[i])
		}
	}
	return pairs
}

// anyOpen reports whether any of the given sorted pairs is open in the round.
func (l *ledger) anyOpen(round Round, pairs []price.Pair) bool {
	outcomes := l.outcomesIn(round)
	for i := range commonIndexes(l.pairs, pairs) {
		if outcomes[i] != certified {
			return true
		}
	}
	return false
}

func (l *ledger) outcomesIn(round Round) []outcome {
	if outcomes, found := l.outcomes[round]; found {
		return outcomes
	}
	return make([]outcome, len(l.pairs))
}

// record sets the outcome of the given sorted pairs in the round.
func (l *ledger) record(round Round, pairs []price.Pair, o outcome) {
	outcomes := l.outcomesIn(round)
	for i := range commonIndexes(l.pairs, pairs) {
		outcomes[i] = o
	}
	l.outcomes[round] = outcomes
}

// close marks a certificate's pairs as certified and updates their last prices.
func (l *ledger) close(c *Certificate) {
	l.record(c.Round, c.Pairs, certified)
	next := 0 // index into c.Answers, which covers every pair in c.Pairs
	for i := range commonIndexes(l.pairs, c.Pairs) {
		for c.Answers[next].Pair != l.pairs[i] {
			next++
		}
		if c.Round > l.last[i].Round {
			l.last[i] = LastPrice{Round: c.Round, Price: c.Answers[next].Price}
		}
	}
}

// reopen resets a certificate's pairs to undecided and clears any last prices from its round.
func (l *ledger) reopen(c *Certificate) {
	l.record(c.Round, c.Pairs, undecided)
	for i := range commonIndexes(l.pairs, c.Pairs) {
		if l.last[i].Round == c.Round {
			l.last[i] = LastPrice{}
		}
	}
}

func (l *ledger) lastPrice(pair price.Pair) LastPrice {
	if i, found := slices.BinarySearch(l.pairs, pair); found {
		return l.last[i]
	}
	return LastPrice{}
}

// pruneRounds drops the outcomes of rounds that are not needed.
func (l *ledger) pruneRounds(needed func(Round) bool) {
	maps.DeleteFunc(l.outcomes, func(round Round, _ []outcome) bool { return !needed(round) })
}

// dropPricesAfter clears last prices whose round starts after horizon.
func (l *ledger) dropPricesAfter(horizon time.Time) {
	seconds := horizon.Unix()
	for i := range l.last {
		if int64(l.last[i].Round) > seconds {
			l.last[i] = LastPrice{}
		}
	}
}
