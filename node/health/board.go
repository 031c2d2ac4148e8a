package health

import (
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

const (
	// Period is how often a node checks itself.
	Period = 3 * time.Second
	// debounceTime is how long a check must stay in a new state before that state is reported.
	debounceTime = 3 * time.Second
	// minGap is the shortest time between two snapshots, however often the board is asked.
	minGap = 100 * time.Millisecond
)

// Board runs the checks of a running node and debounces them. It is safe for concurrent use.
type Board struct {
	snapshot func() Snapshot
	now      func() time.Time // the wall clock, only for Check.Since; durations use the monotonic clock

	mu        sync.Mutex // guards what follows; held while a snapshot is taken and evaluated
	refreshed time.Time  // when the last snapshot was taken; zero: none yet
	wasReady  bool       // the node has been ready at least once
	inGrace   bool       // by the last snapshot
	run       run
	entries   []entry // one for each rule of this kind of node
}

// run is what the checks need to know of the node's run, beyond a single snapshot.
type run struct {
	bootstrap bool      // the node is a bootstrap node
	began     time.Time // when the node started
	// quorumExpected is the first whole round since the node last had an excuse for a missing quorum.
	quorumExpected consensus.Round
	outvotedSince  time.Time // zero: the node is not outvoted
	lastSidelined  time.Time // zero: never
}

// entry is a check as it is reported, and the state that it may change to.
type entry struct {
	rule          Rule
	reported      verdict
	reportedSince consensus.Time // zero: since the start
	latest        State          // by the last snapshot
	latestSince   time.Time
}

// NewBoard returns the board of a node. A bootstrap node has fewer checks. snapshot must not wait for a disk
// or the network. now is the wall clock.
func NewBoard(snapshot func() Snapshot, now func() time.Time, bootstrap bool) *Board {
	var entries []entry
	for _, r := range Rules() {
		if r.runsOn(bootstrap) {
			entries = append(entries, entry{rule: r})
		}
	}
	return &Board{
		snapshot: snapshot,
		now:      now,
		run:      run{bootstrap: bootstrap, began: time.Now()},
		entries:  entries,
	}
}

// Ready returns the checks that fail; none if prices reach their quorum and are stored.
func (b *Board) Ready() []Check {
	return slices.DeleteFunc(b.Checks(), func(c Check) bool { return c.State != Failing })
}

// Checks brings the checks up to date and returns them, always the same ones in the same order.
func (b *Board) Checks() []Check {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refresh()
	checks := make([]Check, len(b.entries))
	for i, e := range b.entries {
		checks[i] = e.rule.describe(e.reported)
		checks[i].Since = e.reportedSince
	}
	return checks
}

// InRosterGrace reports whether the node left the network, or was outvoted, less than an hour ago. Its
// missing peers and prices are then no alarm.
func (b *Board) InRosterGrace() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refresh()
	return b.inGrace
}

// Look brings the checks up to date. Checks and Ready do that too. Call one of them every Period, so that
// changes are noticed while nobody asks.
func (b *Board) Look() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refresh()
}

// refresh evaluates all rules on a new snapshot. The caller holds b.mu.
func (b *Board) refresh() {
	now := time.Now()
	if now.Sub(b.refreshed) < minGap {
		return
	}
	b.refreshed = now

	s := b.snapshot()
	b.run.recordOutvoted(&s)
	s.run = b.run
	b.inGrace = inGrace(&s)
	if b.inGrace {
		b.run.lastSidelined = now
	}
	if !b.run.bootstrap && (b.run.quorumExpected == 0 || quorumExcused(&s)) {
		b.run.quorumExpected = s.Policy.RoundAt(s.Now) + roundLength(&s.Policy)
	}
	s.run = b.run

	ready := true
	for i := range b.entries {
		e := &b.entries[i]
		b.recordVerdict(e, e.rule.evaluate(&s), now)
		if e.reported.state == Failing {
			ready = false
		}
	}
	if ready {
		b.wasReady = true
	}
}

// recordVerdict reports a verdict, unless its state is too new. Nothing is debounced until the node has been
// ready once: a starting node should show its progress at once.
func (b *Board) recordVerdict(e *entry, v verdict, now time.Time) {
	first := e.latest == ""
	if v.state != e.latest {
		e.latest = v.state
		e.latestSince = now
	}
	if !first && v.state != e.reported.state {
		stable := now.Sub(e.latestSince) >= debounceTime-minGap // a snapshot may come a little early
		if b.wasReady && !stable {
			return
		}
		e.reportedSince.Time = b.now()
	}
	e.reported = v
}
