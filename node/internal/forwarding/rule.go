// Package forwarding decides whether a node forwards other nodes' observations, reports and attestations, and when it
// requests a certificate instead of waiting for those messages. It may use consensus, but no network, disk or clock.
//
// See section 5 of docs/internals/protocol.md.
//
// # The problem
//
// Every node sends its own messages directly to all its peers. A forwarded message, called a copy, is therefore useful
// only if a connection is missing, and forwarding everything takes about six times the traffic in a large network. But
// a node can't simply stop forwarding, because a connection can fail silently, many seconds before anyone notices.
//
// So while all members say that they hear each other, a node holds its copies. If the attempt finishes, the node drops
// them. If the attempt stalls, which means that it is still unfinished at a deadline, the node forwards them. A node
// whose attempt has stalled also requests the certificate, because peers that have finished have dropped their copies.
//
// # Example
//
// Members A, B, C and D have a quorum of 3. Most delays are counted in stages (rule 4.4), and here a stage is 500 ms.
// D's connections to A and B have just failed silently. Times are from the start of the attempt.
//
//	  75 ms  Every member observes its prices and sends its observation.
//	 200 ms  A, B and C have a quorum of observations, and hold their copies. They will stall two stages later, at
//	         1200 ms. D has only its own observation and C's.
//	 450 ms  D stalls, because it has no quorum three quarters of a stage after observing. It forwards its one copy.
//	 700 ms  A has waited one stage for D's observation, and proposes a report without it.
//	 800 ms  A, B and C have the certificate on disk. They drop their copies, so D never gets the report.
//	1000 ms  D requests the certificate, and gets it from C.
//
// If C had had no certificate by 1200 ms, it would have stalled too, and forwarded A's and B's messages to D.
//
// # Costs
//
//   - A silent failure delays a round by a second or two.
//   - No copy makes up for a lost packet, so the packet must be retransmitted.
//   - If neither a node nor the peers that it still hears have a price, the node sees no observation. It then doesn't
//     notice the attempt, and gets the certificate only by catching up.
//   - A busy node drops its copies at once. If several connections fail together, it can lose rounds until it detects
//     the failures.
//
// [Rule] makes the decisions, and [Gate] applies them to the waiting messages.
package forwarding

import (
	"bytes"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

const (
	// maxHoldStages limits how long a node holds copies without a break. Each held copy occupies one of gossipsub's
	// validators, and with overlapping attempts, some attempt may always be unfinished.
	maxHoldStages = 15
	// maxHoldWhileWriting is the limit from the moment when the node is writing a certificate. Until the write ends,
	// peers can get neither the copies nor the certificate.
	maxHoldWhileWriting = 500 * time.Millisecond

	// earliestRequest is how far into an attempt a node may first request the certificate, and firstRequestPause is
	// the pause before the second request. Each further pause is twice as long as the last. These aren't counted in
	// stages, because a request takes a round trip however short the round is. Very short rounds rely on copies.
	earliestRequest   = time.Second
	firstRequestPause = 500 * time.Millisecond
)

// Facts is what a node knows when it decides.
type Facts struct {
	Now time.Time

	// Unfinished is whether any attempt is unfinished. An attempt is unfinished from its first observation until it
	// ends, or until the node has completed a certificate in it and expects no other. Progress, Start and End describe
	// the earliest such attempt.
	Unfinished bool
	// Progress has two times. Observed is when the node observed or, until then, when the latest observation arrived.
	// Quorum is when it had a quorum of observations. Progress also says whether a report was Proposed, and whether a
	// certificate is Expected, which it is unless the observations show that there is nothing to sign.
	Progress   consensus.Progress
	Start, End time.Time

	// AllHearAll is whether every member's status heartbeat says that it hears all the others (rule 5.2).
	AllHearAll bool
	// BusyAndConnected is whether the node is busy and all members are connected to each other (rule 6.2, item 5).
	BusyAndConnected bool

	Journal JournalState
}

// JournalState says whether the node's certificates are on disk. Peers can request only those that are.
type JournalState int

const (
	// JournalIdle means that every certificate that the node has completed is on disk.
	JournalIdle JournalState = iota
	// JournalWriting means that a certificate is on its way to the disk.
	JournalWriting
	// JournalFailing means that the journal isn't writable.
	JournalFailing
)

// Verdict says what happens to the copies that a node holds, and to those that arrive before the next decision.
type Verdict int

const (
	// Forward sends the held copies, and sends new ones as they arrive.
	Forward Verdict = iota
	// Hold keeps the held copies, and holds new ones too.
	Hold
	// DropHeld discards the held copies. A new one waits for the decision that its arrival triggers, because it may
	// belong to the next attempt.
	DropHeld
	// DropAll discards the held copies, and discards new ones as they arrive.
	DropAll
)

// Decision is the result of [Rule.Decide].
type Decision struct {
	Copies Verdict
	// Request is whether to request the certificate for the unfinished attempt's round now.
	Request bool
	// Next is when to decide again if no fact changes. It is zero if the decision stands until one does.
	Next time.Time
}

func (d *Decision) decideAgainBy(at time.Time) {
	if d.Next.IsZero() || at.Before(d.Next) {
		d.Next = at
	}
}

// Rule implements rules 5.3 and 5.4. It does no I/O and reads no clock.
type Rule struct {
	// Stage is the protocol's unit of time: 500 ms or a fifteenth of a round, whichever is shorter (rule 4.4).
	Stage time.Duration

	// current is the unfinished attempt that the rule saw last, and previous is the one that it saw before that.
	current, previous attemptState
	// lastCopiedObservation is when an observation last arrived as a copy, rather than directly from its observer.
	lastCopiedObservation time.Time
	// holdDeadline is when the present run of Hold verdicts must end. It is zero after any other verdict.
	holdDeadline time.Time
}

// attemptState is what a Rule remembers about an unfinished attempt.
type attemptState struct {
	id consensus.Attempt
	// stalled stays set for the rest of the attempt, even if the attempt makes progress again.
	stalled bool
	// dropsAllowed is whether, at any time in the attempt, the facts were such that nodes drop their copies.
	dropsAllowed bool

	requests     int           // how often the node has requested the certificate
	nextRequest  time.Time     // the earliest time for the next request
	requestPause time.Duration // the pause that will follow the next request
}

// NoteObservation records whether a new, encoded observation came directly from its observer. It only peeks at the
// first field, which is the observer, because a mistake costs no more than some unnecessary copies.
func (r *Rule) NoteObservation(now time.Time, sender signing.Address, data []byte) {
	const header = 2 // the field's tag and length
	if len(data) > header && !bytes.HasPrefix(data[header:], sender[:]) {
		r.lastCopiedObservation = now
	}
}

// Decide returns what to do now. The node calls it after each message that arrives, whenever a fact changes, and at the
// time Decision.Next.
func (r *Rule) Decide(f Facts) Decision {
	var d Decision
	if f.Unfinished {
		r.trackAttempt(f)
		r.detectStall(f, &d)
		r.decideRequest(f, &d)
	}
	r.decideCopies(f, &d)
	r.limitHold(f, &d)
	return d
}

// trackAttempt makes r.current describe the unfinished attempt.
func (r *Rule) trackAttempt(f Facts) {
	if f.Progress.Attempt != r.current.id {
		r.previous = r.current
		r.current = attemptState{
			id:           f.Progress.Attempt,
			nextRequest:  f.Start.Add(earliestRequest),
			requestPause: firstRequestPause,
		}
	}
	// Members do about the same work, so if this node is busy, its peers probably are too.
	if f.AllHearAll || f.BusyAndConnected {
		r.current.dropsAllowed = true
	}
}

// peersMayHaveDropped reports whether peers may have dropped copies that this node needs (rule 5.4). The previous
// attempt counts too, because peers may learn late that a member has stopped hearing all.
func (r *Rule) peersMayHaveDropped() bool {
	return r.current.dropsAllowed || r.previous.dropsAllowed
}

// detectStall marks the unfinished attempt as stalled once its time has come.
func (r *Rule) detectStall(f Facts, d *Decision) {
	if r.current.stalled {
		return
	}
	stallsAt := r.progressDeadline(f)
	if !r.peersMayHaveDropped() {
		// Peers are forwarding everything, as is usual behind NAT. The missing messages are probably on their way, and
		// an early request would only add traffic.
		stallsAt = stallsAt.Add(2 * r.Stage)
	}
	if f.Now.Before(stallsAt) {
		d.decideAgainBy(stallsAt)
		return
	}
	r.current.stalled = true
}

// progressDeadline returns the time at which the node suspects a failed connection, if the attempt is still unfinished.
func (r *Rule) progressDeadline(f Facts) time.Time {
	hasQuorum := !f.Progress.Quorum.IsZero()
	allArrivedDirectly := r.lastCopiedObservation.Before(f.Start)
	if hasQuorum && allArrivedDirectly {
		// The connections seem to work. The proposer may wait one stage for the last observations, and the second
		// stage is for its report and the attestations.
		return f.Progress.Quorum.Add(2 * r.Stage)
	}

	// Observations are missing, or one of them needed a detour. The wait counts from the node's own observation or,
	// until it has one, from the latest that arrived. Later ones don't restart it, because they may be the copies of a
	// peer that has stalled.
	waitingSince := f.Progress.Observed
	if waitingSince.Before(f.Start) { // the observation came from a member whose clock is ahead
		waitingSince = f.Start
	}
	return waitingSince.Add(r.Stage * 3 / 4)
}

// decideRequest decides whether to request the unfinished attempt's certificate now (rule 5.4).
func (r *Rule) decideRequest(f Facts, d *Decision) {
	attempt := &r.current
	if !attempt.stalled || !f.Progress.Expected {
		return
	}
	// If the node has seen no report although peers forward everything, there is probably no certificate to get, so
	// one request is enough.
	certificateIsLikely := f.Progress.Proposed || r.peersMayHaveDropped()
	if attempt.requests > 0 && !certificateIsLikely {
		return
	}
	if !f.Now.Before(attempt.nextRequest) {
		d.Request = true
		attempt.requests++
		attempt.nextRequest = f.Now.Add(attempt.requestPause)
		attempt.requestPause *= 2
	}
	d.decideAgainBy(attempt.nextRequest)
}

// decideCopies chooses the verdict. It implements rule 5.3, and the first case that matches wins.
func (r *Rule) decideCopies(f Facts, d *Decision) {
	lastThird := f.End.Add(-f.End.Sub(f.Start) / 3)
	switch {
	case f.BusyAndConnected: // copies would add to the overload
		d.Copies = DropAll
	case !f.AllHearAll: // some member depends on copies
		d.Copies = Forward
	case f.Journal == JournalFailing: // peers won't be able to request the certificate from this node
		d.Copies = Forward
	case !f.Unfinished && f.Journal == JournalWriting: // peers can't request the certificate yet
		d.Copies = Hold
	case !f.Unfinished: // a peer that has missed messages can request the certificate
		d.Copies = DropHeld
	case r.current.stalled: // a connection may have failed
		d.Copies = Forward
	case !f.Now.Before(lastThird): // waiting for a stall would leave no time to recover from it
		d.Copies = Forward
	default:
		d.Copies = Hold
		d.decideAgainBy(lastThird)
	}
}

// limitHold turns a Hold that has lasted too long into Forward. That verdict lasts only until the next decision, which can
// start a new Hold with a new deadline. So during a slow write, the node forwards its copies in batches, at least 500 ms
// apart.
func (r *Rule) limitHold(f Facts, d *Decision) {
	if d.Copies != Hold {
		r.holdDeadline = time.Time{}
		return
	}
	limit := maxHoldStages * r.Stage
	if f.Journal == JournalWriting {
		limit = maxHoldWhileWriting
	}
	// The first Hold sets the deadline. A later one can bring it forward, but never postpones it.
	if deadline := f.Now.Add(limit); r.holdDeadline.IsZero() || deadline.Before(r.holdDeadline) {
		r.holdDeadline = deadline
	}
	if f.Now.Before(r.holdDeadline) {
		d.decideAgainBy(r.holdDeadline)
		return
	}
	d.Copies = Forward
	r.holdDeadline = time.Time{}
}
