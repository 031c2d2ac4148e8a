// Package copies decides whether a node passes on the messages of a round. See rules 5.1 to 5.3 in
// docs/protocol.md.
//
// Each node sends its own messages to all its peers. If those pass them on, each message of four nodes
// travels nine times, not three. The copies bridge missing connections, and across regions they come sooner
// than a lost packet is sent again. Where all members are connected and near, they are waste.
package copies

import (
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// swiftInARow keeps a network across regions from holding back after one lucky attempt.
const swiftInARow = 3

// Gate holds back the copies that seem needless. It is safe for concurrent use.
//
// It has no timer: even a stopped one wakes the process, which costs a tenth of a round with one pair. Its
// owner has a timer anyway, and calls ReleaseOverdue.
type Gate struct {
	wait      time.Duration
	wakeOwner chan struct{}

	mu     sync.Mutex // guards the fields below, and the deadline of each batch
	state  State
	swift  int // attempts in a row, at most swiftInARow
	closed bool
	held   *batch // the messages since the last certificate or release
}

// batch is some messages that are passed on or dropped together.
type batch struct {
	deadline time.Time // zero: none of them waits yet
	decided  chan struct{}
	passOn   bool // is set before decided is closed
}

// State is what a node knows at the start of an attempt.
type State struct {
	Connected bool // each member has a connection to each other, and this node has no further peers
	Busy      bool // as in consensus.Load; with Connected, all copies are dropped at once
}

// NewGate returns a gate that lets all copies pass. Later it holds them back for wait at most, and notifies
// wakeOwner when that time begins.
func NewGate(wait time.Duration, wakeOwner chan struct{}) *Gate {
	return &Gate{wait: wait, wakeOwner: wakeOwner, held: &batch{decided: make(chan struct{})}}
}

// BeginAttempt sets the state for an attempt.
func (g *Gate) BeginAttempt(state State) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state = state
}

// EndAttempt counts an attempt in which the node had work.
func (g *Gate) EndAttempt(swift bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.swift = min(swiftInARow, g.swift+1)
	if !swift {
		g.swift = 0
	}
}

// Admit returns a function that says whether a message is passed on, and may wait for that. Call Admit before
// the engine gets the message, because that message may complete the certificate.
func (g *Gate) Admit() (passOn func() bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	held := g.held
	switch {
	case g.state.Connected && g.state.Busy:
		return func() bool { return false }
	case g.state.Connected && g.swift == swiftInARow && !g.closed:
		return func() bool { return g.await(held) }
	default:
		return func() bool { return true }
	}
}

// await returns the decision on a batch. The owner makes it by the deadline, or when it closes the gate.
func (g *Gate) await(b *batch) bool {
	g.mu.Lock()
	if b.deadline.IsZero() {
		b.deadline = time.Now().Add(g.wait)
		global.Notify(g.wakeOwner)
	}
	g.mu.Unlock()
	<-b.decided
	return b.passOn
}

// Certified drops the copies that are held back: the node has completed a certificate.
func (g *Gate) Certified() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.decide(false)
}

// ReleaseOverdue passes on the copies that have waited for a certificate in vain. It returns when to call it
// again, at most after longest.
func (g *Gate) ReleaseOverdue(longest time.Duration) (next time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.held.deadline.IsZero() {
		return longest
	}
	if left := time.Until(g.held.deadline); left > 0 {
		return min(left, longest)
	}
	g.swift = 0
	g.decide(true)
	return longest
}

// Close passes on what is held back, and lets nothing wait again. The owner calls it when it stops.
func (g *Gate) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	g.decide(true)
}

func (g *Gate) decide(passOn bool) {
	g.held.passOn = passOn
	close(g.held.decided)
	g.held = &batch{decided: make(chan struct{})}
}
