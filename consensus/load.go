package consensus

import (
	"math/bits"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// Load is what a node has found out about its machine. The zero value is that of a machine with time to
// spare.
type Load struct {
	// Busy says that the node's work has lately taken a good part of an attempt.
	Busy bool
	// Skipped is how many of the [Groups] of pairs are too much for the machine, at most all but one. The
	// node leaves them out of an attempt only if it has more than 64 pairs to observe.
	Skipped int
}

const (
	// Groups is the number of groups into which pairs fall by the hash of their names.
	Groups = 1 << groupBits

	groupBits = 4
	// fewPairs cost less than the messages that carry them, so it would not help to leave some out.
	fewPairs = 64
	// busyStages is how many times as long a busy node waits for the others.
	busyStages = 4
)

// SetLoad tells the engine the load of its machine. It holds until the next call.
func (e *Engine) SetLoad(load Load) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.load = load
}

// Observed returns about how many of some pairs a node with this load observes in an attempt.
func (l Load) Observed(pairs int) int {
	if pairs <= fewPairs {
		return pairs
	}
	return pairs * (Groups - l.Skipped) / Groups
}

// LeavesOut reports whether a node with this load observes only a part of so many pairs.
func (l Load) LeavesOut(pairs int) bool { return l.Observed(pairs) < pairs }

// part returns those of the pairs that the node observes in an attempt. A smaller part lies within each
// larger one (rule 6.4), so nodes of different speeds still observe the same pairs.
func (e *Engine) part(a Attempt, pairs []price.Pair) []price.Pair {
	if !e.load.LeavesOut(len(pairs)) {
		return pairs
	}
	shift := uint8(uint64(a.Round/e.policy.roundLength()) + a.Number)
	var part []price.Pair
	for i, hash := range e.known.wordsOf(pairs) {
		// With reversed bits a half has each second group and a quarter each fourth, so they take exact turns.
		rank := int(bits.Reverse8(hash[0]+shift) >> (8 - groupBits))
		if rank < Groups-e.load.Skipped {
			part = append(part, pairs[i])
		}
	}
	return part
}

// pairsForTurn returns the pairs of which one must be open for the node to propose. A node that observes a
// part proposes only while a pair of its own observation is open (rule 6.3). The other pairs would wake it in
// each attempt in vain.
func (e *Engine) pairsForTurn(t *attempt) []price.Pair {
	if e.load.LeavesOut(len(e.known.pairs)) {
		return t.held[e.self].Pairs
	}
	return e.known.pairs
}

// tooLate reports whether a busy node drops an observation, or the report that has it, before any other
// check: its attempt and a grace are over. It locks e.mu itself.
func (e *Engine) tooLate(now time.Time, m *wire.Observation, grace time.Duration) bool {
	_, end, exists := e.policy.Times(Attempt{Round(m.GetRound()), m.GetAttempt()})
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.load.Busy && exists && !now.Before(end.Add(grace))
}

// grace returns for how long after an attempt's end a busy node takes its reports and co-signs them:
// GP_CLOCKSKEW, at most a round (rule 6.2). Otherwise the work that the attempt has taken would be lost.
func (p *Policy) grace() time.Duration { return min(p.ClockSkew, p.Interval) }

// cosignsUntil returns when the node stops to co-sign in an attempt.
func (e *Engine) cosignsUntil(t *attempt) time.Time {
	if e.load.Busy {
		return t.end.Add(e.policy.grace())
	}
	return t.end
}

// patience returns how long a node waits after its turn began, unless it proposes at once. left is what then
// remains of the attempt. A busy node waits 4 S, but no longer than leaves 2 S of the attempt, and at least S
// (rule 6.2).
func (e *Engine) patience(left time.Duration) time.Duration {
	stage := e.policy.Stage()
	if !e.load.Busy {
		return stage
	}
	return max(stage, min(busyStages*stage, left-2*stage))
}

// worthProposing returns those of some due pairs that the node proposes. All nodes must check its report, so
// a busy node proposes nothing if less than S is left to co-sign, and no pair of an earlier turn's report
// that it has been ready to sign for less than 4 S (rule 6.2).
func (e *Engine) worthProposing(now time.Time, t *attempt, pairs []price.Pair) []price.Pair {
	if !e.load.Busy {
		return pairs
	}
	if e.cosignsUntil(t).Sub(now) < e.policy.Stage() {
		return nil
	}
	for _, earlier := range t.turns[:slices.Index(t.turns, e.self)] {
		p := t.proposalOf(earlier)
		if p == nil || p.readySince.IsZero() {
			continue
		}
		// An older report without a quorum may never get one, as when its proposer has signed two.
		if now.Sub(p.readySince) < busyStages*e.policy.Stage() {
			pairs = slices.DeleteFunc(pairs, func(pair price.Pair) bool { return p.Answer(pair) != nil })
		}
	}
	return pairs
}

// Pace is how quickly an attempt went, as one node saw it.
type Pace struct {
	// Missed says that the node has observed, has no certificate, and can't tell that there was nothing to
	// sign.
	Missed bool
	// Took is the time from the attempt's start until the node was done: it had observed, and had a
	// certificate or, with nothing to sign, a quorum of observations. If it never was, Took is the whole
	// attempt.
	Took time.Duration
	// Swift says that the node held an observation of every observer, and a certificate at most 50 ms after
	// the last of them (rule 5.2).
	Swift bool
}

// swiftLimit has room for three messages and their checks in one region, but not across regions.
const swiftLimit = 50 * time.Millisecond

// Pace returns how quickly an attempt went. Ask at its end, before the node observes again.
func (e *Engine) Pace(a Attempt) Pace {
	e.mu.Lock()
	defer e.mu.Unlock()
	start, end, _ := e.policy.Times(a)
	whole := end.Sub(start)
	t := e.lastObserved
	if t == nil || t.Attempt != a {
		return Pace{Took: whole}
	}
	if !t.firstCertificate.IsZero() {
		afterLast := t.firstCertificate.Sub(t.lastArrival)
		return Pace{
			Took:  max(t.observed.Sub(start), t.firstCertificate.Sub(start)),
			Swift: len(t.held) == len(t.observers) && 0 <= afterLast && afterLast <= swiftLimit,
		}
	}
	due, _ := e.dueAndQuietPairs(t, t.observations())
	if t.firstTurn.IsZero() || len(due) > 0 {
		return Pace{Missed: true, Took: whole}
	}
	return Pace{Took: max(t.observed.Sub(start), t.firstTurn.Sub(start))}
}
