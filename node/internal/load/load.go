// Package load finds out whether a node's machine keeps up with its rounds, and how many of its pairs the
// node leaves out if it does not. Comments in quotation marks quote docs/protocol.md.
//
// A late attempt alone proves nothing, because peers and exchanges can be late too. So the node also measures
// its own work, by the time that passes. That includes the waits for a CPU, whatever their cause: a slow
// processor, other programs, or the quota of a container.
package load

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

const (
	// "A node is busy for 8 attempts after a heavy one"
	busyAttempts = 8
	// overrunsInARow keeps a single pause of the machine from costing the prices of further rounds.
	overrunsInARow = 2
	// roomyInARow keeps a part from growing because its last groups happened to be small.
	roomyInARow = 4
)

// Gauge measures the work of one node. The zero value is ready, and safe for concurrent use.
type Gauge struct {
	worked atomic.Int64 // in the running attempt, in nanoseconds

	mu       sync.Mutex // guards the fields below
	reading  Reading
	busyLeft int // attempts
	overruns int // attempts that were heavy and late, since the last one in time
	roomy    int // attempts in a row that had room for a further group
}

// Reading is the state of a Gauge after an attempt.
type Reading struct {
	Load   consensus.Load
	Worked time.Duration // how long the node's own work took in that attempt
}

// AddSince counts work, or a wait for a CPU, that ends at this moment.
func (g *Gauge) AddSince(began time.Time) { g.worked.Add(int64(time.Since(began))) }

// Reading returns the result of the last EndAttempt.
func (g *Gauge) Reading() Reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.reading
}

// EndAttempt judges an attempt, and returns the load for the next one. took is that of [consensus.Pace].
func (g *Gauge) EndAttempt(length, took time.Duration) consensus.Load {
	g.mu.Lock()
	defer g.mu.Unlock()
	a := attempt{
		length: length,
		took:   took,
		worked: time.Duration(g.worked.Swap(0)),
		groups: consensus.Groups - g.reading.Load.Skipped,
	}
	g.count(a)
	groups := min(consensus.Groups, g.nextGroups(a))
	load := consensus.Load{Busy: g.busyLeft > 0, Skipped: consensus.Groups - groups}
	g.reading = Reading{Load: load, Worked: a.worked}
	return load
}

func (g *Gauge) count(a attempt) {
	g.busyLeft = max(0, g.busyLeft-1)
	if a.heavy() {
		g.busyLeft = busyAttempts
	}
	switch {
	case !a.late() || g.busyLeft == 0:
		g.overruns = 0
	case a.heavy():
		g.overruns++
	}
	g.roomy++
	if !a.roomy() {
		g.roomy = 0
	}
}

// nextGroups returns how many groups of pairs the next attempt could have.
func (g *Gauge) nextGroups(a attempt) int {
	inParts := a.groups < consensus.Groups
	switch {
	case g.busyLeft == 0:
		return consensus.Groups
	case a.heavy() && a.late() && (inParts || g.overruns >= overrunsInARow):
		return max(1, a.groups*3/4)
	case !a.heavy() && !a.late():
		return 2 * a.groups
	case g.roomy >= roomyInARow:
		g.roomy = 0
		return a.groups + 1
	default:
		return a.groups
	}
}

// attempt is what was measured of one.
type attempt struct {
	length, took, worked time.Duration
	groups               int
}

// heavy: "the node's own work took more than an eighth of it".
func (a attempt) heavy() bool { return a.worked > a.length/8 }

// late: "less than an eighth was left".
func (a attempt) late() bool { return a.took > a.length*7/8 }

// roomy reports whether the attempt would not have been late with a further group.
func (a attempt) roomy() bool {
	a.took += a.took / time.Duration(a.groups)
	return !a.late()
}
