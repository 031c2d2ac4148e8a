package relay

import (
	"errors"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

// This file decides which lane pushes. The first lane does so at once. A spare waits, so that it doesn't see a private
// provider's transactions. All spares wait equally long, because a queue would add up the delays.
//
// For example, provider A acknowledges transactions and loses them. After two blocks without a new price, B's lane
// sends its own, which is mined. A is now *overtaken*: it goes last for three minutes, and the chain check names it.

// demotionTime is how long an overtaken lane goes last. Each return to a faulty provider delays one push.
const demotionTime = 3 * time.Minute

// work identifies what a lane could send. It changes once the most urgent price has arrived, so progress on other pairs
// doesn't hold a spare back. It is zero if there is nothing to send.
type work struct {
	pair       price.Pair // the most urgent one
	replaces   time.Time  // the round of that pair's stored price
	needsBlock bool
}

// task tracks a lane's attempts at some work.
type task struct {
	work
	since     time.Time
	isLate    bool // the lanes ahead have had their time
	isLimited bool // the last try hit one of the relay's own limits
	isPatient bool // ignore the push errors of the lanes ahead, which may predate the end of that limit
	tries     int  // polls that sent a transaction, or failed to
}

// demotedAt returns when the lane was overtaken, or zero if it isn't demoted now.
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

// mustWait reports whether to leave the work to the lanes ahead. The wait is timed locally, so they can't extend it.
func (l *lane) mustWait(current work) bool {
	const slack = busyInterval / 2 // so that one poll interval never ends the wait, even on a fast chain
	if current != l.task.work {
		l.task = task{work: current, since: time.Now()}
		for _, other := range l.statuses() { // a lane that has just recovered joins the others' wait
			if other.task.work == current && other.task.since.Before(l.task.since) {
				l.task.since = other.task.since
			}
		}
	}
	allowed := max(blocksPerTurn*l.timing.blockTime(), busyInterval) + slack + readsPerPoll*l.timing.readTime
	l.task.isLate = current != work{} && time.Since(l.task.since) > allowed
	isWorking := func(s status) bool { return s.viewFault() == nil && (s.pushErr == nil || l.task.isPatient) }
	return !l.task.isLate && slices.ContainsFunc(l.ahead(), isWorking)
}

// noteTry counts a try. The relay's own limits hold back all lanes alike, so a spare that has hit one makes only dry
// runs. Once one passes, its wait starts again. Otherwise it would race the first lane as soon as gas is affordable.
func (l *lane) noteTry(err error) {
	if l.task.tries++; l.sender.IsDryRun && err == nil {
		l.task = task{work: l.task.work, since: time.Now(), isPatient: true}
		l.wakeLanes()
	}
	_, l.task.isLimited = errors.AsType[sender.LimitError](err)
}

// overtake demotes the lanes ahead that have failed, after this lane has delivered a price. It must have succeeded at
// the first try, or else the chain may have been the problem. A lane that can't read is skipped anyway.
func (l *lane) overtake() {
	for _, s := range l.ahead() {
		if l.task.tries == 1 && s.readErr == nil && (l.task.isLate || s.lastErr != nil || s.slowErr != nil) {
			s.lane.note(func(s *laneStatus) { s.overtaken = time.Now() })
		}
	}
}
