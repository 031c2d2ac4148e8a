// Package forwarding decides whether a node forwards other nodes' round messages. See rules 5.1 to 5.3 in
// docs/internals/protocol.md.
//
// Every node sends its own messages directly to all its peers. If the peers forward them too, a message in a
// four-node network is sent nine times instead of three. The extra copies bridge missing connections, and
// across regions they arrive sooner than a lost packet can be retransmitted. When all members are directly
// connected with low latency, the copies are wasted work.
//
// The cost is that a connection that fails silently delays a message by one stage at each intermediate node. A busy
// node drops its copies at once, so if several connections fail together, it can lose rounds until it detects that.
package forwarding

import (
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// swiftInARow is how many consecutive swift attempts (see consensus.Pace) it takes to start holding back
// copies. It keeps a multi-region network from doing so after one lucky attempt.
const swiftInARow = 3

// Gate holds back copies that are probably redundant. It is safe for concurrent use.
//
// A Gate has no timer, because even a stopped timer wakes the process, which adds a tenth to the cost of a
// single-pair round. Instead, the owner calls ReleaseOverdue from its own timer.
type Gate struct {
	wait      time.Duration
	wakeOwner chan struct{}

	mu     sync.Mutex // guards the fields below, and the deadline of each batch
	state  State
	swift  int // consecutive swift attempts, capped at swiftInARow
	closed bool
	held   *batch // messages received since the last certificate or release
}

// batch is a group of messages that are forwarded or dropped together.
type batch struct {
	deadline time.Time // zero until a message starts waiting
	decided  chan struct{}
	forward  bool // set before decided is closed
}

// State is the node's connectivity and load at the start of an attempt.
type State struct {
	Connected bool // all members are connected to each other, and this node has no other peers
	Busy      bool // see consensus.Load; if Connected is also set, all copies are dropped immediately
}

// NewGate returns a Gate that initially forwards every copy. Once it starts holding copies back, it delays
// them by at most wait, and notifies wakeOwner whenever a delay starts.
func NewGate(wait time.Duration, wakeOwner chan struct{}) *Gate {
	return &Gate{wait: wait, wakeOwner: wakeOwner, held: &batch{decided: make(chan struct{})}}
}

// BeginAttempt sets the state for an attempt.
func (g *Gate) BeginAttempt(state State) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state = state
}

// EndAttempt records whether an attempt was swift. Call it only for attempts in which the node had work to
// do.
func (g *Gate) EndAttempt(swift bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.swift = min(swiftInARow, g.swift+1)
	if !swift {
		g.swift = 0
	}
}

// Admit returns a function that reports whether to forward a message, blocking if necessary until that is
// decided. Call Admit before passing the message to the engine, because the message may complete the
// certificate.
func (g *Gate) Admit() (forward func() bool) {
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

// await blocks until a batch is decided, which happens by its deadline or when the gate is closed.
func (g *Gate) await(b *batch) bool {
	g.mu.Lock()
	if b.deadline.IsZero() {
		b.deadline = time.Now().Add(g.wait)
		global.Notify(g.wakeOwner)
	}
	g.mu.Unlock()
	<-b.decided
	return b.forward
}

// Certified drops the held copies. Call it when the node completes a certificate.
func (g *Gate) Certified() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.decide(false)
}

// ReleaseOverdue forwards the held copies if no certificate arrived by their deadline. It returns the delay
// until the next call, which is at most longest.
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

// Close forwards the held copies and stops holding back new ones. The owner calls it on shutdown.
func (g *Gate) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	g.decide(true)
}

func (g *Gate) decide(forward bool) {
	g.held.forward = forward
	close(g.held.decided)
	g.held = &batch{decided: make(chan struct{})}
}
