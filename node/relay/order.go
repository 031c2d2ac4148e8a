package relay

import (
	"slices"
	"time"
)

// This file decides which lane pushes. The first lane does so at once. A spare waits, so that it doesn't see a private
// provider's transactions. All spares wait equally long, because a queue would add up the delays.
//
// For example, provider A acknowledges transactions and loses them. After two blocks without a new price, B's lane
// sends its own, which is mined. A is now *overtaken*: it goes last for three minutes, and the chain check names it.

// demotionTime is how long an overtaken lane goes last. Each return to a faulty provider delays one push.
const demotionTime = 3 * time.Minute

// task tracks a lane's work on the due prices, until a price reaches the contract or none is left.
type task struct {
	since  time.Time // when the lane could first have sent something, or zero
	quiet  bool      // the chain was quiet then
	isLate bool      // the lanes ahead have had their time
	tries  int       // polls that sent a transaction, or failed to
}

// demotedAt returns when the lane was overtaken, or zero if that no longer counts.
func (s *status) demotedAt() time.Time {
	if time.Since(s.overtaken) < demotionTime {
		return s.overtaken
	}
	return time.Time{}
}

// ahead returns the statuses of the lanes that go before this one.
func (l *lane) ahead() []status {
	all := l.statuses()
	return all[:slices.IndexFunc(all, func(s status) bool { return s.lane == l })]
}

// mustWait reports whether to leave the work to a lane ahead. No provider's claim can prolong the wait.
func (l *lane) mustWait(v *view, hasWork bool) bool {
	const slack = busyInterval / 2 // so that one poll interval never ends the wait, even on a fast chain
	if !hasWork || v.Quiet != l.task.quiet {
		l.task.since = time.Time{}
	}
	if hasWork && l.task.since.IsZero() {
		l.task.since, l.task.quiet = time.Now(), v.Quiet
	}
	allowed := max(blocksPerTurn*l.timing.blockTime(), busyInterval) + slack + readsPerPoll*l.timing.readTime
	l.task.isLate = hasWork && time.Since(l.task.since) > allowed
	return !l.task.isLate && slices.ContainsFunc(l.ahead(), func(s status) bool { return s.viewFault() == nil && s.pushErr == nil })
}

// overtake demotes the lanes ahead that have failed, after this lane has delivered a price. It must have succeeded at
// the first try, or else the chain may have been the problem. Nobody waits for a lane that can't read, so it can stay.
func (l *lane) overtake() {
	for _, s := range l.ahead() {
		if l.task.tries == 1 && s.readErr == nil && (l.task.isLate || s.lastErr != nil || s.isSlow) {
			s.lane.note(func(s *laneStatus) { s.overtaken = time.Now() })
		}
	}
}
