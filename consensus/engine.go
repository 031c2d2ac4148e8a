// Package consensus is the protocol of gossip-price as a pure state machine. It does no I/O and has no clock:
// every call gets the time. docs/protocol.md is the specification; comments cite its numbered rules.
//
// A round reads downwards through two files. In receive.go prices, observations, reports and attestations enter
// the [Engine]. In turns.go the node proposes and co-signs, and a quorum of attestations makes a [Certificate].
// In catchup.go a node fetches the certificates that it missed.
package consensus

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Engine runs the protocol for one node. It is safe for concurrent use.
//
// Observe adds the prices that this node fetched, and the Receive methods add messages of other nodes. Call
// Step after each of them, and at the time that the last Step named. It returns the messages to publish and
// the new certificates. The same calls in the same order give the same results.
type Engine struct {
	policy Policy
	domain signing.Domain
	known  knownPairs
	key    signing.Key
	self   signing.Address

	// mu guards the fields below, and every attempt and proposal. It is never held while a signature is
	// verified. Unexported methods that use these fields expect it to be held, unless they say otherwise.
	mu sync.Mutex
	// attempts ascend. Step drops those that are further than GP_CLOCKSKEW from the present.
	attempts []*attempt
	// ledger covers the running round and the rounds of attempts. Step drops the rest.
	ledger ledger
	// early has attestations that came before their reports, the oldest first; at most maxEarly.
	early []signedRoot
	// completed has the certificates for the next Step; at most one for each proposal.
	completed []*Certificate
	// lastObserved is the attempt in which the node observed last, for Pace. It may have left attempts.
	lastObserved *attempt
	load         Load
}

// attempt is what the node holds of one attempt.
type attempt struct {
	Attempt
	start, end time.Time
	term       roster.Term       // by the roster that was in force at the attempt's first observation
	observers  []signing.Address // ascending; none in an open network

	held      map[signing.Address]*Observation // verified; at most MaxSigners
	turns     []signing.Address                // the observers of held, by place
	firstTurn time.Time                        // when held reached the quorum; zero until then
	turnUsed  bool                             // this node has proposed, or found nothing to propose
	proposals []*proposal                      // in order of arrival; at most MaxSigners and this node's own
	finished  bool                             // the attempt is over, and quiet is final
	quiet     []Quiet                          // ascending by pair

	// For Pace.
	observed         time.Time // when this node did
	lastArrival      time.Time // of an observation
	firstCertificate time.Time // when a proposal was complete; zero until then
}

// proposal is a report with the attestations that it has collected.
type proposal struct {
	ProposalState
	term       roster.Term // of its attempt
	size       int         // of its message, in bytes
	readySince time.Time   // when this node first could have co-signed it; zero until then
}

// NewEngine returns the engine of a node that has seen nothing yet.
func NewEngine(policy Policy, key signing.Key) *Engine {
	known := newKnownPairs(policy.Pairs)
	return &Engine{
		policy: policy,
		domain: signing.NewDomain(policy.Network),
		known:  known,
		key:    key,
		self:   key.Address(),
		ledger: newLedger(known.pairs),
	}
}

// attemptOrEmpty returns what the node holds of an attempt. An empty attempt is not stored until it gets an
// observation, so unverified messages cost no memory.
func (e *Engine) attemptOrEmpty(a Attempt) *attempt {
	if i, found := e.searchAttempts(a); found {
		return e.attempts[i]
	}
	start, end, _ := e.policy.Times(a)
	term := e.policy.In(a.Round)
	return &attempt{
		Attempt:   a,
		start:     start,
		end:       end,
		term:      term,
		observers: a.observersAmong(term.Members),
		held:      map[signing.Address]*Observation{},
	}
}

// searchAttempts returns the index at which an attempt is, or belongs.
func (e *Engine) searchAttempts(a Attempt) (index int, found bool) {
	return slices.BinarySearchFunc(e.attempts, a, func(t *attempt, a Attempt) int {
		return cmp.Or(cmp.Compare(t.Round, a.Round), cmp.Compare(t.Number, a.Number))
	})
}

// observations returns the held observations, ascending by observer.
func (t *attempt) observations() []*Observation {
	return slices.SortedFunc(maps.Values(t.held), func(a, b *Observation) int {
		return a.Observer.Compare(b.Observer)
	})
}

// proposalOf returns the proposal of a proposer, or nil.
func (t *attempt) proposalOf(proposer signing.Address) *proposal {
	for _, p := range t.proposals {
		if p.Proposer == proposer {
			return p
		}
	}
	return nil
}

// forgetOtherTimes drops everything that is too far from the present. That includes the future, because the
// clock may have been set back.
func (e *Engine) forgetOtherTimes(now time.Time) {
	e.attempts = slices.DeleteFunc(e.attempts, func(t *attempt) bool {
		return !e.policy.timely(now, t.Attempt)
	})

	// Rule 4.3: a node whose clock was set forgets what it observed for attempts that have not begun.
	for _, t := range e.attempts {
		if now.Before(t.start) {
			delete(t.held, e.self)
			t.turns = slices.DeleteFunc(t.turns, func(a signing.Address) bool { return a == e.self })
		}
	}

	running := e.policy.RoundAt(now)
	e.ledger.forgetRounds(func(round Round) bool {
		inRound := func(t *attempt) bool { return t.Round == round }
		return round == running || slices.ContainsFunc(e.attempts, inRound)
	})

	// A pair is due if its last price is of a round that begins later than in GP_CLOCKSKEW, as when clocks
	// were set back (rule 4.6).
	e.ledger.forgetPricesAfter(now.Add(e.policy.ClockSkew))
}

// AttemptState is a snapshot of what a node saw of an attempt.
type AttemptState struct {
	Attempt
	Observations []*Observation  // ascending by observer
	Proposals    []ProposalState // by the time of their arrival
	Quiet        []Quiet         // ascending by pair; none before the attempt is over
}

// ProposalState is a report with the attestations that a node saw for it.
type ProposalState struct {
	*Report
	Signed []Signed // in order of arrival; at most the quorum
}

// Signed is an attestation with the time of its arrival.
type Signed struct {
	Attestation
	At time.Time // by this node's clock: UTC, whole milliseconds
}

// Attempts returns snapshots of the attempts that the node holds, the oldest first.
func (e *Engine) Attempts() []AttemptState {
	e.mu.Lock()
	defer e.mu.Unlock()
	states := make([]AttemptState, 0, len(e.attempts))
	for _, t := range e.attempts {
		states = append(states, t.snapshot())
	}
	return states
}

func (t *attempt) snapshot() AttemptState {
	var proposals []ProposalState
	for _, p := range t.proposals {
		proposals = append(proposals, ProposalState{Report: p.Report, Signed: slices.Clone(p.Signed)})
	}
	// Callers read the clock before they get the lock, so the times can be out of order.
	slices.SortStableFunc(proposals, func(a, b ProposalState) int {
		return a.Signed[0].At.Compare(b.Signed[0].At)
	})
	return AttemptState{
		Attempt:      t.Attempt,
		Observations: t.observations(),
		Proposals:    proposals,
		Quiet:        t.quiet,
	}
}
