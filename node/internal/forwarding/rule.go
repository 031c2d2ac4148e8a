// Package forwarding decides whether a node forwards other nodes' round messages, and when it asks for a certificate
// instead of waiting for them. See section 5 of docs/internals/protocol.md.
//
// Every node sends its own messages directly to all its peers, so copies only bridge missing connections. If no member
// knows of one, nodes hold their copies back, in case a connection has failed silently. The cost is that such a failure
// delays a round by a second or two, and that a lost packet must be retransmitted. If neither a node nor the peers that
// it still hears have a price, it may not notice the attempt, and gets the certificate by catching up. A busy node drops
// its copies at once, so if several connections fail together, it can lose rounds until it detects that.
//
// Rule makes the decision, and Gate applies it to the waiting messages.
package forwarding

import (
	"bytes"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Verdict is what happens to the copies that a node holds, and to those of the messages that arrive next.
type Verdict int

// The verdicts.
const (
	Forward Verdict = iota
	Hold
	Drop // only the held ones, because the next message may begin another attempt
	Shed // drop them all
)

const (
	// Requests take a round trip, so these don't shrink with the stage. In a shorter attempt, copies are faster.
	earliestRequest = time.Second // into the attempt
	firstPause      = 500 * time.Millisecond

	// longestHold is in stages. Each held copy occupies a validator, and attempts can overlap without end.
	longestHold = 15
	// longestWrite is how long copies wait for the disk. Until then, peers can get neither them nor the certificate.
	longestWrite = 500 * time.Millisecond
)

// Facts is what a node knows when it decides.
type Facts struct {
	Now time.Time
	// Unfinished is whether the engine has an unfinished attempt, which the next fields then describe.
	Unfinished bool
	Progress   consensus.Progress
	Start, End time.Time
	// AllHearAll is whether every member's status heartbeat says that it hears all the others (rule 5.2).
	AllHearAll bool
	// Peers can request a certificate only once it is in the journal. Writing is whether one is on its way there, and
	// Unwritable whether the journal is failing.
	Writing, Unwritable bool
	// Shedding is whether the node is busy and all members are connected to each other (rule 6.2).
	Shedding bool
}

// Decision is the result of Rule.Decide.
type Decision struct {
	Copies Verdict
	Ask    bool      // for the certificate of the unfinished attempt's round
	Next   time.Time // when to decide again if no fact changes; zero for never
}

func (d *Decision) decideAgainBy(at time.Time) {
	if d.Next.IsZero() || at.Before(d.Next) {
		d.Next = at
	}
}

// Rule implements rules 5.3 and 5.4. It does no I/O and reads no clock.
type Rule struct {
	Stage time.Duration // see consensus.Policy.Stage

	holdUntil time.Time // zero if the last verdict wasn't Hold
	lastCopy  time.Time // when an observation last arrived as a copy before its original
	wait
}

// wait describes the unfinished attempt.
type wait struct {
	attempt    consensus.Attempt
	stalled    bool
	peersHeld  bool // in this attempt, so they may have dropped copies
	heldBefore bool // peersHeld of the previous attempt, because peers may learn of a change late
	asked      bool
	nextAsk    time.Time
	pause      time.Duration // after nextAsk
}

// NoteObservation records who delivered a new, encoded observation. It only peeks at the first field, which is the
// observer, because a mistake costs no more than some copies.
func (r *Rule) NoteObservation(now time.Time, sender signing.Address, data []byte) {
	const header = 2 // the field's tag and length
	if len(data) > header && !bytes.HasPrefix(data[header:], sender[:]) {
		r.lastCopy = now
	}
}

// Decide returns what to do now. Call it whenever a fact changes, and at the time in its result.
func (r *Rule) Decide(f Facts) (d Decision) {
	if f.Unfinished {
		r.follow(f, &d)
	}
	lastThird := f.End.Add(-f.End.Sub(f.Start) / 3) // too late to recover from a stall
	switch {
	case f.Shedding:
		d.Copies = Shed
	case !f.AllHearAll || f.Unwritable:
		d.Copies = Forward
	case !f.Unfinished && f.Writing:
		d.Copies = Hold
	case !f.Unfinished:
		d.Copies = Drop
	case r.stalled || !f.Now.Before(lastThird):
		d.Copies = Forward
	default:
		d.Copies = Hold
		d.decideAgainBy(lastThird)
	}
	r.limitHold(f, &d)
	return d
}

// limitHold replaces a Hold that has lasted too long.
func (r *Rule) limitHold(f Facts, d *Decision) {
	longest := longestHold * r.Stage
	if f.Writing {
		longest = longestWrite
	}
	if until := f.Now.Add(longest); r.holdUntil.IsZero() || until.Before(r.holdUntil) {
		r.holdUntil = until
	}
	if d.Copies == Hold && !f.Now.Before(r.holdUntil) {
		d.Copies = Forward
	}
	if d.Copies != Hold {
		r.holdUntil = time.Time{}
		return
	}
	d.decideAgainBy(r.holdUntil)
}

// follow tracks whether the unfinished attempt has stalled, and schedules the requests for its certificate.
func (r *Rule) follow(f Facts, d *Decision) {
	if a := f.Progress.Attempt; a != r.attempt {
		r.wait = wait{attempt: a, heldBefore: r.peersHeld, nextAsk: f.Start.Add(earliestRequest), pause: firstPause}
	}
	r.peersHeld = r.peersHeld || f.AllHearAll || f.Shedding
	mayHaveDropped := r.peersHeld || r.heldBefore
	stalls := r.stallTime(f)
	if !mayHaveDropped { // copies are probably on their way, as is usual behind NAT, so put off the request
		stalls = stalls.Add(2 * r.Stage)
	}
	if r.stalled = r.stalled || !f.Now.Before(stalls); !r.stalled {
		d.decideAgainBy(stalls)
		return
	}
	// Without a report or dropped copies, there is probably no certificate to get, so one request is enough.
	worthRepeating := f.Progress.Proposed || mayHaveDropped
	if !f.Progress.Expected || r.asked && !worthRepeating {
		return
	}
	if d.Ask = !f.Now.Before(r.nextAsk); d.Ask {
		r.asked, r.nextAsk, r.pause = true, f.Now.Add(r.pause), 2*r.pause
	}
	d.decideAgainBy(r.nextAsk)
}

// stallTime returns when the unfinished attempt stalls. Rule 5.3 leaves the exact delay to each node.
func (r *Rule) stallTime(f Facts) time.Time {
	p := f.Progress
	// A quorum suggests that the connections work, unless an observation arrived as a copy.
	if !p.Quorum.IsZero() && r.lastCopy.Before(f.Start) {
		return p.Quorum.Add(2 * r.Stage) // the proposer may wait one stage for the last observations
	}
	// Once the node has observed, others' observations don't restart this wait. They may be a stalled peer's copies.
	wait := r.Stage * 3 / 4
	if p.Observed.Before(f.Start) { // from a member whose clock is ahead
		return f.Start.Add(wait)
	}
	return p.Observed.Add(wait)
}
