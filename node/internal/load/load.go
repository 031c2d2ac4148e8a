// Package load finds out whether a node's machine keeps up with its rounds, and how many of its pairs the
// node leaves out if it does not. Numbered rules are those of docs/protocol.md.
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
	// Rule 6.2: a node is busy for 8 attempts after a heavy one.
	busyAttempts = 8
	// overrunsInARow keeps a single pause of the machine from costing the prices of further rounds. It also
	// gives a smaller part the time to show its effect.
	overrunsInARow = 2
	// roomyInARow keeps a part from growing because one attempt happened to be quick.
	roomyInARow = 2
	// quarter is a part whose messages cost more than its pairs. A smaller one saves little and makes the
	// pairs wait much longer, so a node leaves it only after overrunsAtQuarter.
	quarter           = consensus.Groups / 4
	overrunsAtQuarter = 8

	// How much of its time an attempt has used, in percent. On a crowded machine that varies by a third from
	// round to round, and work that misses its end delays the next round too. So the aim is well below all.
	ample   = 25
	roomy   = 70
	tight   = 85
	overrun = 100
)

// Gauge measures the work of one node. The zero value is ready, and safe for concurrent use.
type Gauge struct {
	worked atomic.Int64 // in the running attempt, in nanoseconds

	mu       sync.Mutex // guards the fields below
	reading  Reading
	busyLeft int // attempts
	overruns int // heavy attempts that used all their time, since the last that did not, or the last halving
	roomies  int // attempts in a row that had room, since the part last grew for that
}

// Reading is the state of a Gauge after an attempt.
type Reading struct {
	Load   consensus.Load
	Worked time.Duration // how long the node's own work took in that attempt
}

// Attempt is how an attempt went.
type Attempt struct {
	Length   time.Duration
	Counts   bool          // with prices and a quorum of peers, a quick machine could have been in time
	Fetching time.Duration // how long the node waited for its sources
	Took     time.Duration // as in [consensus.Pace]
}

// used returns how much of the time that its sources left (rule 6.1) the node needed, in percent.
func (a Attempt) used() int {
	if a.Took >= a.Length {
		return overrun
	}
	left := max(a.Length-a.Fetching, time.Millisecond)
	return int(100 * max(0, a.Took-a.Fetching) / left)
}

// AddSince counts work, or a wait for a CPU, that ends at this moment.
func (g *Gauge) AddSince(began time.Time) { g.worked.Add(int64(time.Since(began))) }

// Reading returns the result of the last EndAttempt.
func (g *Gauge) Reading() Reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.reading
}

// EndAttempt judges an attempt, and returns the load for the next one.
func (g *Gauge) EndAttempt(a Attempt) consensus.Load {
	g.mu.Lock()
	defer g.mu.Unlock()
	worked := time.Duration(g.worked.Swap(0))
	heavy := worked > a.Length/8 // the node's own work took more than an eighth of it (rule 6.1)
	g.busyLeft = max(0, g.busyLeft-1)
	if heavy {
		g.busyLeft = busyAttempts
	}

	groups := consensus.Groups - g.reading.Load.Skipped
	if g.busyLeft == 0 {
		groups = consensus.Groups
		g.overruns = 0
	} else if a.Counts {
		g.count(a.used(), heavy)
		groups = min(consensus.Groups, g.resize(groups, a.used(), heavy))
	}
	load := consensus.Load{Busy: g.busyLeft > 0, Skipped: consensus.Groups - groups}
	g.reading = Reading{Load: load, Worked: worked}
	return load
}

func (g *Gauge) count(used int, heavy bool) {
	if used < overrun {
		g.overruns = 0
	} else if heavy {
		g.overruns++
	}
	if used <= roomy {
		g.roomies++
	} else {
		g.roomies = 0
	}
}

// resize returns how many groups of pairs the next attempt could have; at least one.
func (g *Gauge) resize(groups, used int, heavy bool) int {
	inParts := groups < consensus.Groups
	switch {
	case g.overruns >= overrunsToHalve(groups):
		g.overruns = 0
		return halve(groups)
	case heavy && used > tight && inParts && groups > quarter:
		return groups - 1
	case used <= ample:
		return groups + max(1, groups/2)
	case g.roomies >= roomyInARow:
		g.roomies = 0
		return groups + 1
	default:
		return groups
	}
}

func overrunsToHalve(groups int) int {
	if groups == quarter {
		return overrunsAtQuarter
	}
	return overrunsInARow
}

// halve returns half of the groups, at least 1. A part above a quarter shrinks no further than to a quarter.
func halve(groups int) int {
	if groups > quarter {
		return max(quarter, groups/2)
	}
	return max(1, groups/2)
}
