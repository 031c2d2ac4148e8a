package consensus

import (
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

// ledger says what has become of the node's pairs. Its lists have an entry for each pair, in their order: a
// round has up to 1,000 pairs, and each message asks about them.
type ledger struct {
	pairs    []price.Pair        // GP_PAIRS, ascending
	outcomes map[Round][]outcome // forgetRounds bounds it; a round without an entry is undecided throughout
	last     []LastPrice         // zero: the pair has no certificate
}

// outcome is what has become of a pair in a round.
type outcome uint8

const (
	undecided outcome = iota
	notDue            // still open, but not observed again
	certified
)

func newLedger(pairs []price.Pair) ledger {
	return ledger{pairs: pairs, outcomes: map[Round][]outcome{}, last: make([]LastPrice, len(pairs))}
}

// openPairs returns the pairs of GP_PAIRS for which the node has no certificate of the round (rule 1.1),
// ascending.
func (l *ledger) openPairs(round Round) []price.Pair { return l.pairsWith(round, undecided, notDue) }

// pairsWith returns the pairs that have one of some outcomes in a round, ascending.
func (l *ledger) pairsWith(round Round, wanted ...outcome) []price.Pair {
	pairs := make([]price.Pair, 0, len(l.pairs))
	for i, o := range l.outcomesIn(round) {
		if slices.Contains(wanted, o) {
			pairs = append(pairs, l.pairs[i])
		}
	}
	return pairs
}

// anyOpen reports whether one of some ascending pairs is open in a round.
func (l *ledger) anyOpen(round Round, pairs []price.Pair) bool {
	outcomes := l.outcomesIn(round)
	for i := range shared(l.pairs, pairs) {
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

// record sets the outcome of some ascending pairs in a round.
func (l *ledger) record(round Round, pairs []price.Pair, o outcome) {
	outcomes := l.outcomesIn(round)
	for i := range shared(l.pairs, pairs) {
		outcomes[i] = o
	}
	l.outcomes[round] = outcomes
}

// close marks the pairs of a certificate as certified, and remembers their newest prices.
func (l *ledger) close(c *Certificate) {
	l.record(c.Round, c.Pairs, certified)
	next := 0 // index into c.Answers, which has each of c.Pairs
	for i := range shared(l.pairs, c.Pairs) {
		for c.Answers[next].Pair != l.pairs[i] {
			next++
		}
		if c.Round > l.last[i].Round {
			l.last[i] = LastPrice{Round: c.Round, Price: c.Answers[next].Price}
		}
	}
}

// reopen makes the pairs of a certificate undecided, and forgets their last prices if those are of its round.
func (l *ledger) reopen(c *Certificate) {
	l.record(c.Round, c.Pairs, undecided)
	for i := range shared(l.pairs, c.Pairs) {
		if l.last[i].Round == c.Round {
			l.last[i] = LastPrice{}
		}
	}
}

// lastPrice returns the price in the newest certificate of one of the node's pairs.
func (l *ledger) lastPrice(pair price.Pair) (last LastPrice, known bool) {
	i, _ := slices.BinarySearch(l.pairs, pair)
	return l.last[i], !l.last[i].Price.IsZero()
}

// forgetRounds drops the outcomes of all rounds but the needed ones.
func (l *ledger) forgetRounds(needed func(Round) bool) {
	maps.DeleteFunc(l.outcomes, func(round Round, _ []outcome) bool { return !needed(round) })
}

// forgetPricesAfter drops the last prices of rounds that begin after a time.
func (l *ledger) forgetPricesAfter(horizon time.Time) {
	seconds := horizon.Unix()
	for i := range l.last {
		if int64(l.last[i].Round) > seconds {
			l.last[i] = LastPrice{}
		}
	}
}
