package consensus

import "time"

// Pace is how quickly an attempt went, as one node saw it.
type Pace struct {
	// Missed says that the node has observed, has no certificate, and can't tell that there was nothing to
	// sign.
	Missed bool
	// Took is the time from the attempt's start until the node was done: it had observed, and had a
	// certificate or, with nothing to sign, a quorum of observations. If it never was, Took is the whole
	// attempt.
	Took time.Duration
	// Swift says that "the node held an observation of every observer, and a certificate at most 50 ms after
	// the last of them".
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
