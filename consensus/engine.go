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
// Observe adds the prices that this node fetched, and the Receive methods add messages from other nodes. Call
// Step after each of these, and again at the time given in Step.Next. Step returns the messages to publish
// and any new certificates. The engine is deterministic: the same sequence of calls produces the same
// results.
type Engine struct {
	policy Policy
	domain signing.Domain
	known  knownPairs
	key    signing.Key
	self   signing.Address

	// stepping serializes Step, which releases mu while it signs. Only Step removes state, so meanwhile other
	// calls can only add to it.
	stepping sync.Mutex

	// mu guards the fields below, including every attempt and proposal. It is never held while signing or
	// verifying. Unexported methods that use these fields require it to be held, unless documented
	// otherwise.
	mu sync.Mutex
	// attempts is sorted by time. Step drops attempts that are more than GP_CLOCKSKEW in the past or future.
	attempts []*attempt
	// ledger covers the current round and the rounds in attempts. Step prunes all others.
	ledger ledger
	// early buffers up to maxEarly attestations that arrived before their reports, oldest first.
	early []signedRoot
	// completed queues certificates for the next Step, at most one per proposal.
	completed []*Certificate
	// lastObserved is the last attempt in which this node observed. Pace needs it even after it has been
	// dropped from attempts.
	lastObserved *attempt
	load         Load
	// These decide which pairs the node renews; see renewal.go.
	lastUnrecorded Round
	mustRenew      bool
}

// attempt is the node's state for one attempt.
type attempt struct {
	Attempt
	start, end time.Time
	term       roster.Term       // from the roster as it was when the first observation arrived
	observers  []signing.Address // sorted; empty in an open network

	held      map[signing.Address]*Observation // verified observations; at most MaxSigners
	turns     []signing.Address                // the keys of held, in turn order
	firstTurn time.Time                        // when held reached a quorum; zero until then
	turnUsed  bool                             // this node has proposed, or had nothing to propose
	proposals []*proposal                      // in arrival order; at most MaxSigners plus this node's own
	finished  bool                             // the attempt has ended and quiet is final
	quiet     []Quiet                          // sorted by pair

	// Timestamps used by Pace and Unfinished.
	observed         time.Time // when this node observed
	lastArrival      time.Time // when the latest observation was added
	firstCertificate time.Time // when the first certificate was completed; zero until then
}

// proposal is a report and the attestations collected for it so far.
type proposal struct {
	ProposalState
	term       roster.Term // copied from the attempt
	size       int         // encoded size of the report, in bytes
	readySince time.Time   // when this node first became able to co-sign it; zero until then
}

// NewEngine returns an engine with no state that signs with key.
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

// attemptOrEmpty returns the state of an attempt, or a new empty state. The new state is not retained until
// it receives an observation, so unverified messages cannot consume memory.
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

// searchAttempts returns the index of an attempt, or the index at which to insert it.
func (e *Engine) searchAttempts(a Attempt) (index int, found bool) {
	return slices.BinarySearchFunc(e.attempts, a, func(t *attempt, a Attempt) int {
		return cmp.Or(cmp.Compare(t.Round, a.Round), cmp.Compare(t.Number, a.Number))
	})
}

// observations returns the attempt's observations, sorted by observer.
func (t *attempt) observations() []*Observation {
	return slices.SortedFunc(maps.Values(t.held), func(a, b *Observation) int {
		return a.Observer.Compare(b.Observer)
	})
}

// proposalOf returns the given proposer's proposal, or nil.
func (t *attempt) proposalOf(proposer signing.Address) *proposal {
	for _, p := range t.proposals {
		if p.Proposer == proposer {
			return p
		}
	}
	return nil
}

// prune drops state that is too far from now. That includes state in the future, because the clock may have
// been set back.
func (e *Engine) prune(now time.Time) {
	e.attempts = slices.DeleteFunc(e.attempts, func(t *attempt) bool {
		return !e.policy.inWindow(now, t.Attempt)
	})

	// Rule 4.3: if the clock was set back, discard this node's observations for attempts that have not
	// started.
	for _, t := range e.attempts {
		if now.Before(t.start) {
			delete(t.held, e.self)
			t.turns = slices.DeleteFunc(t.turns, func(a signing.Address) bool { return a == e.self })
		}
	}

	current := e.policy.RoundAt(now)
	e.ledger.pruneRounds(func(round Round) bool {
		inRound := func(t *attempt) bool { return t.Round == round }
		return round == current || slices.ContainsFunc(e.attempts, inRound)
	})

	// Rule 4.6: a last price from a future round means that clocks were set back. Dropping it makes the pair
	// due.
	e.ledger.dropPricesAfter(now.Add(e.policy.ClockSkew))
}

// AttemptState is a snapshot of an attempt as this node saw it.
type AttemptState struct {
	Attempt
	Observations []*Observation  // sorted by observer
	Proposals    []ProposalState // in arrival order
	Quiet        []Quiet         // sorted by pair; empty until the attempt ends
}

// ProposalState is a report and the attestations that this node collected for it.
type ProposalState struct {
	*Report
	Signed []Signed // in arrival order; at most a quorum
}

// Signed is an attestation and its arrival time.
type Signed struct {
	Attestation
	At time.Time // local clock, in UTC, truncated to milliseconds
}

// Attempts returns a snapshot of each attempt that the engine is tracking, oldest first.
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
	// Callers read the clock before acquiring the lock, so arrival times can be out of order.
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
