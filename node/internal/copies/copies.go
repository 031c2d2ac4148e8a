// Package copies decides whether a node passes on the messages of a round. Comments in quotation marks quote
// docs/protocol.md.
//
// Each node sends its own messages to all its peers. If those pass them on, each message of four nodes
// travels nine times, not three. The copies bridge missing connections, and across regions they come sooner
// than a lost packet is sent again. Where all members are connected and near, they are waste.
package copies

import (
	"sync"
	"time"
)

// swiftInARow keeps a network across regions from holding back after one lucky attempt.
const swiftInARow = 3

// Gate holds back the copies that seem needless. It is safe for concurrent use.
type Gate struct {
	wait time.Duration

	mu        sync.Mutex // guards the fields below
	state     State
	swift     int           // attempts in a row, at most swiftInARow
	certified chan struct{} // is closed and replaced with each certificate
}

// State is what a node knows at the start of an attempt.
type State struct {
	Connected bool // each member has a connection to each other, and this node has no further peers
	Busy      bool // this node's machine is
}

// NewGate returns a gate that lets all copies pass. Later it holds them back for wait at most.
func NewGate(wait time.Duration) *Gate {
	return &Gate{wait: wait, certified: make(chan struct{})}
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

// Certified drops the copies that are held back: the node has completed a certificate.
func (g *Gate) Certified() {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.certified)
	g.certified = make(chan struct{})
}

// Admit returns a function that says whether a message is passed on, and may wait for that. Call Admit before
// the engine gets the message, because that message may complete the certificate.
func (g *Gate) Admit() (passOn func() bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	certified := g.certified
	switch {
	case g.state.Connected && g.state.Busy:
		return func() bool { return false }
	case g.state.Connected && g.swift == swiftInARow:
		return func() bool { return !g.await(certified) }
	default:
		return func() bool { return true }
	}
}

// await reports whether a certificate came in time.
func (g *Gate) await(certified <-chan struct{}) bool {
	select {
	case <-certified:
		return true
	case <-time.After(g.wait):
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.swift = 0
	return false
}
