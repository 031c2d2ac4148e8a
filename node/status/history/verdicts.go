package history

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
)

const (
	// connectTime is how long a node needs to connect to its peers after it starts.
	connectTime = 3 * time.Second
	// endDelay is how long the engine may take to report an attempt that has ended. It never reports one in which
	// nobody observed.
	endDelay = 3 * time.Second
)

// Verdicts returns the verdicts of the current round and up to 16 before it, oldest first, each with all of
// GP_PAIRS. It includes rounds in which nobody observed, but none from before the node started. live holds the
// attempts in progress, as returned by Engine.Attempts. The caller must not modify the result.
func (h *History) Verdicts(live []consensus.AttemptState, now time.Time) (window [][]agreement.Verdict) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forgetFutureAttempts()
	recent := h.attemptsWith(live, h.policy.RoundAt(now.Add(-maxTallies*h.policy.Interval)))
	decided := map[consensus.Round][]agreement.Verdict{}
	for age := maxTallies; age >= 0; age-- {
		round := h.policy.RoundAt(now.Add(-time.Duration(age) * h.policy.Interval))
		isLive := slices.ContainsFunc(live, func(s consensus.AttemptState) bool { return s.Round == round })
		switch t := h.tallyOf(round); {
		case round < h.began && age > 0:
		case t != nil && !isLive:
			window = append(window, t.verdicts)
		default:
			verdicts := h.judgeAllPairs(round, recent, now)
			if !slices.ContainsFunc(verdicts, mayChange) {
				decided[round] = verdicts
			}
			window = append(window, verdicts)
		}
	}
	h.decided = decided
	return window
}

// mayChange reports whether a certificate or a late observation could still alter a verdict.
func mayChange(v agreement.Verdict) bool {
	return !v.Signed || !v.Final || v.Open || v.Priced < v.Voters()
}

// judgeAllPairs returns a round's verdicts for GP_PAIRS, even if none of the attempts belongs to it.
func (h *History) judgeAllPairs(round consensus.Round, attempts []*attempt, now time.Time) []agreement.Verdict {
	if verdicts, isDecided := h.decided[round]; isDecided {
		return verdicts
	}
	if attempts = inRound(attempts, round); len(attempts) == 0 {
		attempts = []*attempt{{Attempt: consensus.Attempt{Round: round}}}
	}
	best, _ := h.judgeRound(attempts, h.policy.Pairs, now)
	return best
}

// judgeRound returns a round's verdict for each of the sorted pairs: that of the attempt that signed the pair or
// found it not due, or else of the latest one with the most prices. It also returns each attempt's own verdicts,
// which for a retry cover only the pairs that it was about.
func (h *History) judgeRound(
	attempts []*attempt, pairs []price.Pair, now time.Time,
) (best []agreement.Verdict, each [][]agreement.Verdict) {
	halted := haltedIn(attempts)
	var initial []*consensus.Observation
	if attempts[0].Number == 0 {
		initial = attempts[0].observations()
	}
	judge := func(a *attempt, pairs []price.Pair) []agreement.Verdict {
		e := h.evidence(a, now)
		e.Halted, e.Initial = halted, initial
		return agreement.Judge(&h.policy, e, pairs)
	}

	each = append(each, judge(attempts[0], pairs))
	if len(attempts) == 1 {
		return each[0], each
	}
	best = slices.Clone(each[0])
	for _, a := range attempts[1:] {
		var open []price.Pair
		for i := range best {
			if v := &best[i]; !v.Signed && (v.Quiet == nil || a.certificate(v.Pair) != nil) {
				open = append(open, v.Pair)
			}
		}
		later := slices.DeleteFunc(judge(a, open), func(v agreement.Verdict) bool {
			return !isAbout(&v, agreement.Find(best, v.Pair))
		})
		for i := range later {
			if earlier := agreement.Find(best, later[i].Pair); supersedes(&later[i], earlier) {
				*earlier = later[i]
			}
		}
		each = append(each, later)
	}
	return best, each
}

// isAbout reports whether a retry has anything to say about a pair. If nobody sent a price, it may have been for
// other pairs. It then counts only to conclude what began while the node was starting.
func isAbout(later, earlier *agreement.Verdict) bool {
	return later.Signed || later.Priced > 0 || later.Final && !earlier.Final && !later.Halted
}

// supersedes reports whether a later attempt says at least as much about an open pair. It may not, because
// members that found the price not due don't observe again.
func supersedes(later, earlier *agreement.Verdict) bool {
	switch {
	case later.Signed || later.Quiet != nil:
		return true
	case later.Final != earlier.Final:
		return later.Final
	}
	return later.Priced >= earlier.Priced
}

// evidence returns what the node knows about an attempt. It is never complete for an attempt during startup, or for
// one that is known only from a stored certificate, because the node may have missed observations.
func (h *History) evidence(a *attempt, now time.Time) *agreement.Evidence {
	e := &agreement.Evidence{AttemptState: a.state, Certificates: a.certificates}
	e.Attempt, e.Observations = a.Attempt, a.observations()
	e.FirstRound = h.unwitnessed || !a.Round.Start().After(h.started)
	start, end, _ := h.policy.Times(a.Attempt)
	mayHaveMissed := h.unwitnessed || start.Before(h.started.Add(connectTime))
	e.Running = mayHaveMissed || !a.ended && now.Before(end)
	e.Complete = !mayHaveMissed && (a.ended || now.After(end.Add(h.policy.ClockSkew+endDelay)))
	return e
}

// rejudge updates a round's tally, if it has one, after one of its attempts has changed.
func (h *History) rejudge(round consensus.Round) {
	if t := h.tallyOf(round); t != nil {
		t.verdicts = h.judgeAllPairs(round, h.attempts, h.now())
	}
}
