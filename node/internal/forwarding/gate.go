package forwarding

import (
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// Gate applies a Rule's verdicts to messages. Gossipsub forwards a message when its validator accepts it, so the Gate
// holds a copy by blocking that validator in Admit. It is safe for concurrent use.
//
// A Gate has no timer, because even a stopped timer wakes the process, which adds a tenth to the cost of a
// single-pair round. Instead, the owner calls Decide from its own timer.
type Gate struct {
	wakeOwner chan struct{}

	mu      sync.Mutex // guards the fields below
	rule    Rule
	verdict Verdict
	held    *batch // nil if no message is waiting
}

// batch is a group of messages that are forwarded or dropped together.
type batch struct {
	decided chan struct{}
	forward bool // set before decided is closed
}

// NewGate returns a Gate that forwards every copy until the first Decide. It notifies wakeOwner of each message.
func NewGate(stage time.Duration, wakeOwner chan struct{}) *Gate {
	return &Gate{wakeOwner: wakeOwner, rule: Rule{Stage: stage}}
}

// NoteObservation calls Rule.NoteObservation.
func (g *Gate) NoteObservation(now time.Time, sender signing.Address, data []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rule.NoteObservation(now, sender, data)
}

// Admit reports whether to forward a message that the engine has accepted, and blocks until that is decided.
func (g *Gate) Admit() (forward bool) {
	verdict, held := g.enter()
	global.Notify(g.wakeOwner)
	if held == nil {
		return verdict == Forward
	}
	<-held.decided
	return held.forward
}

// enter returns the current verdict, and the batch that a new message must wait in. The batch is nil under Forward
// and DropAll, which decide a new message at once.
func (g *Gate) enter() (Verdict, *batch) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.held == nil && (g.verdict == Hold || g.verdict == DropHeld) {
		g.held = &batch{decided: make(chan struct{})}
	}
	return g.verdict, g.held
}

// Decide applies the rule. It collects the facts while no message can enter. Otherwise the first message of a new
// attempt could be dropped because of facts from before its arrival.
func (g *Gate) Decide(facts func() Facts) Decision {
	g.mu.Lock()
	defer g.mu.Unlock()
	d := g.rule.Decide(facts())
	g.apply(d.Copies)
	return d
}

// Open forwards the held copies, and all others until the next Decide. The owner calls it on shutdown.
func (g *Gate) Open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.apply(Forward)
}

// apply makes v the current verdict. Any verdict but Hold releases the waiting messages.
func (g *Gate) apply(v Verdict) {
	g.verdict = v
	if g.held != nil && v != Hold {
		g.held.forward = v == Forward
		close(g.held.decided)
		g.held = nil
	}
}
