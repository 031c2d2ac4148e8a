package health

import (
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

const (
	// Period is the interval between evaluations of the checks.
	Period = 3 * time.Second
	// debounceTime is how long a check must stay in a new state before that state is reported.
	debounceTime = 3 * time.Second
	// minGap is the minimum time between snapshots, no matter how often the board is queried.
	minGap = 100 * time.Millisecond
	// On an overloaded node, a snapshot is slow and competes with signing. The gap is therefore gapFactor times
	// as long as the last snapshot took, up to maxGap. The starved case of scripts/bench.sh cost shows the effect.
	gapFactor = 20
	maxGap    = 15 * time.Second
)

// Board runs the checks of a running node and debounces them. It is safe for concurrent use.
type Board struct {
	snapshot func() Snapshot
	now      func() time.Time // wall clock for Check.Since; durations use the monotonic clock

	mu       sync.Mutex // guards the fields below; held while a snapshot is taken and evaluated
	due      time.Time  // the earliest time for the next snapshot
	wasReady bool       // the node has been ready at least once
	inGrace  bool       // as of the last snapshot
	run      run
	entries  []entry // one per rule that applies to this kind of node
}

// run is the state that checks need across snapshots.
type run struct {
	bootstrap bool // the node is a bootstrap node

	outvotedSince time.Time // start of the roster grace period; zero if the node was never outvoted
	lastOutvoted  time.Time
}

// entry holds a check's reported result and its latest state, which may still be debouncing.
type entry struct {
	rule          Rule
	reported      result
	reportedSince consensus.Time // zero if unchanged since startup
	latest        State          // as of the last snapshot
	latestSince   time.Time
}

// NewBoard returns a Board for a node. Bootstrap nodes run a subset of the checks. snapshot must not block on
// disk or network I/O. now is the wall clock.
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
		run:      run{bootstrap: bootstrap},
		entries:  entries,
	}
}

// Ready returns the failing checks. The node is ready if there are none.
func (b *Board) Ready() []Check {
	return slices.DeleteFunc(b.Checks(), func(c Check) bool { return c.State != Failing })
}

// Checks refreshes the checks and returns all of them, always in the same order.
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

// InRosterGrace reports whether the node left the network, or was outvoted by a majority, less than an hour
// ago. Missing peers and prices are expected during that time and raise no alerts.
func (b *Board) InRosterGrace() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refresh()
	return b.inGrace
}

// Look refreshes the checks, as Checks and Ready do. Call one of the three every Period, so that state
// changes are detected even when there are no requests.
func (b *Board) Look() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refresh()
}

// refresh evaluates all rules on a new snapshot. The caller holds b.mu.
func (b *Board) refresh() {
	now := time.Now()
	if now.Before(b.due) {
		return
	}
	s := b.snapshot()
	b.due = now.Add(min(max(gapFactor*time.Since(now), minGap), maxGap))
	b.run.recordOutvoted(&s)
	s.run = b.run
	b.inGrace = inGrace(&s)

	ready := true
	for i := range b.entries {
		e := &b.entries[i]
		b.recordResult(e, e.rule.evaluate(&s), now)
		if e.reported.state == Failing {
			ready = false
		}
	}
	if ready {
		b.wasReady = true
	}
}

// recordResult makes v the reported result once its state has been stable for debounceTime. Debouncing starts
// only after the node has first been ready, so that startup progress shows immediately.
func (b *Board) recordResult(e *entry, v result, now time.Time) {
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
