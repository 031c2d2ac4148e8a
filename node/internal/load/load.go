// Package load detects whether a node's machine is keeping up with its rounds, and decides how many pairs to
// shed if it is not. It may use consensus and the clock, but no network or disk.
//
// Rule numbers refer to docs/internals/protocol.md.
//
// A late attempt alone does not indicate overload, because peers and exchanges can be slow too. The node
// therefore also measures the wall-clock time of its own work. That includes time spent waiting for a CPU,
// whether the cause is a slow processor, other programs or a container quota.
package load

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

const (
	// Rule 6.2: a node stays busy for 8 attempts after a heavy attempt.
	busyAttempts = 8
	// overrunsInARow keeps a single stall from costing prices in later rounds. It also gives a smaller subset
	// of pairs time to take effect.
	overrunsInARow = 2
	// relaxedInARow keeps the subset from growing because of one unusually fast attempt.
	relaxedInARow = 2
	// With a quarter of the groups, per-message overhead already outweighs the per-pair work. Shedding more
	// saves little and makes each pair wait much longer, so a node does that only after overrunsAtQuarter
	// overruns.
	quarter           = consensus.Groups / 4
	overrunsAtQuarter = 8

	// Thresholds for the percentage of an attempt's available time that was used. On a contended machine,
	// this varies by a third between rounds, and work that overruns also delays the next round, so the target
	// is well below 100.
	ample   = 25
	relaxed = 70
	tight   = 85
	overrun = 100
)

// Gauge measures a node's workload. The zero value is ready to use. It is safe for concurrent use.
type Gauge struct {
	worked atomic.Int64 // nanoseconds of work in the current attempt

	mu         sync.Mutex // guards the fields below
	reading    Reading
	busyLeft   int // attempts until the node stops being busy
	overruns   int // heavy overruns since the last halving or the last attempt that finished in time
	relaxedRun int // consecutive attempts at or below relaxed, since they last grew the subset
}

// Reading is the state of a Gauge after an attempt.
type Reading struct {
	Load   consensus.Load
	Worked time.Duration // time spent on the node's own work in that attempt
}

// Attempt contains the timings of one attempt.
type Attempt struct {
	Length   time.Duration
	Counts   bool          // the node had prices and a quorum of peers, so it could have finished in time
	Fetching time.Duration // time spent waiting for price sources
	Took     time.Duration // see [consensus.Pace]
}

// used returns the percentage of the time remaining after the fetch that the node needed to finish.
// A heavy attempt that uses all of it is an overrun (rule 6.3).
func (a Attempt) used() int {
	if a.Took >= a.Length {
		return overrun
	}
	left := max(a.Length-a.Fetching, time.Millisecond)
	return int(100 * max(0, a.Took-a.Fetching) / left)
}

// AddSince records the time since began as work, including any time spent waiting for a CPU.
func (g *Gauge) AddSince(began time.Time) { g.worked.Add(int64(time.Since(began))) }

// Reading returns the result of the last EndAttempt.
func (g *Gauge) Reading() Reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.reading
}

// EndAttempt evaluates a finished attempt and returns the load for the next one.
func (g *Gauge) EndAttempt(a Attempt) consensus.Load {
	g.mu.Lock()
	defer g.mu.Unlock()
	worked := time.Duration(g.worked.Swap(0))
	heavy := worked > a.Length/8 // rule 6.1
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
	if used <= relaxed {
		g.relaxedRun++
	} else {
		g.relaxedRun = 0
	}
}

// resize returns how many groups of pairs to observe in the next attempt (rule 6.4). The result is at least
// 1, and the caller caps it at consensus.Groups.
func (g *Gauge) resize(groups, used int, heavy bool) int {
	shedding := groups < consensus.Groups
	switch {
	case g.overruns >= overrunsToHalve(groups):
		g.overruns = 0
		return halve(groups)
	case heavy && used > tight && shedding && groups > quarter:
		return groups - 1
	case used <= ample:
		return groups + max(1, groups/2)
	case g.relaxedRun >= relaxedInARow:
		g.relaxedRun = 0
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

// halve returns half of groups, but at least 1. Starting above a quarter, it stops at a quarter.
func halve(groups int) int {
	if groups > quarter {
		return max(quarter, groups/2)
	}
	return max(1, groups/2)
}
