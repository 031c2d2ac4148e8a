package history

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/agreement"
)

const (
	// connectTime is how long a node needs to connect to its peers after it starts.
	connectTime = 3 * time.Second
	// endDelay is how long the engine may take to report an attempt that has ended. It never reports one in which
	// nobody observed.
	endDelay = 3 * time.Second
)

// Verdicts returns the verdicts of the current round and up to 16 before it, oldest first, each with all of
// GP_PAIRS. It includes rounds in which nobody observed, but none from before the node started. live holds the attempts in
// progress, as returned by Engine.Attempts. The caller must not modify the result.
func (h *History) Verdicts(live []consensus.AttemptState, now time.Time) (window [][]agreement.Verdict) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forgetFutureAttempts()
	recent := h.attemptsWith(live, h.policy.RoundAt(now.Add(-maxTallies*h.policy.Interval)))
	for age := maxTallies; age >= 0; age-- {
		round := h.policy.RoundAt(now.Add(-time.Duration(age) * h.policy.Interval))
		isLive := slices.ContainsFunc(live, func(s consensus.AttemptState) bool { return s.Round == round })
		switch t, attempts := h.tallyOf(round), inRound(recent, round); {
		case round < h.began && age > 0:
		case t != nil && !isLive:
			window = append(window, t.verdicts)
		default:
			window = append(window, h.judgeRound(round, attempts, now))
		}
	}
	return window
}

// judgeRound returns a round's verdict for each pair in GP_PAIRS.
func (h *History) judgeRound(round consensus.Round, attempts []*attempt, now time.Time) []agreement.Verdict {
	if len(attempts) == 0 {
		attempts = []*attempt{{Attempt: consensus.Attempt{Round: round}}}
	}
	best := h.judge(attempts[0], h.policy.Pairs, now)
	for _, a := range attempts[1:] {
		keepBest(best, h.judge(a, h.policy.Pairs, now))
	}
	return best
}

// keepBest replaces each verdict in best with that of a later attempt, unless that says less about the pair.
func keepBest(best, later []agreement.Verdict) {
	for i := range best {
		if !best[i].Signed && weight(&later[i]) >= weight(&best[i]) {
			best[i] = later[i]
		}
	}
}

func weight(v *agreement.Verdict) int {
	switch {
	case v.Signed:
		return 5
	case v.Quiet: // this node doesn't observe the pair again
		return 4
	case v.Final:
		return 2 + min(v.Priced, 1)
	}
	return min(v.Priced, 1)
}

// judge returns an attempt's verdict for each of the sorted pairs.
func (h *History) judge(a *attempt, pairs []price.Pair, now time.Time) []agreement.Verdict {
	e := agreement.Evidence{AttemptState: a.state, Certificates: a.certificates}
	e.Attempt, e.Observations = a.Attempt, a.observations()
	start, end, _ := h.policy.Times(a.Attempt)
	// Observations that the node may have missed at startup say nothing about their senders. Neither does a first
	// round that was settled before the other members had started.
	isFirst := a.Round == h.began && (len(a.certificates) > 0 || len(a.state.Quiet) > 0)
	isStarting := h.now != nil && (isFirst || start.Before(h.started.Add(connectTime)))
	e.Complete = !isStarting && (a.ended || h.now != nil && now.After(end.Add(h.policy.ClockSkew+endDelay)))
	return agreement.Judge(&h.policy, &e, pairs)
}

// rejudge updates a round's tally, if it has one, after one of its attempts has changed.
func (h *History) rejudge(round consensus.Round) {
	t := h.tallyOf(round)
	if t == nil {
		return
	}
	var now time.Time
	if h.now != nil {
		now = h.now()
	}
	t.verdicts = h.judgeRound(round, inRound(h.attempts, round), now)
}
