package consensus

import (
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Engine is the protocol of one node: what it holds of the attempts of the present, and what follows from it. It is
// safe for concurrent use. Signatures are verified outside its lock.
//
// The Receive methods take messages of other nodes, Observe takes prices that this node fetched. After each of them,
// and at the time that the last Step named, Step returns what to publish and which certificates are complete.
type Engine struct {
	policy Policy
	domain signing.Domain
	key    signing.Key
	self   signing.Address

	mu       sync.Mutex // guards what follows
	attempts map[Attempt]*attempt
	// decided has pairs with a certificate (true) and pairs that are not due (false). Step keeps only the running round
	// and the rounds of attempts.
	decided  map[roundPair]bool
	last     map[price.Pair]LastPrice // of pairs with a certificate: those that are or were in GP_PAIRS
	early    []signedRoot             // came before their reports; at most maxEarly, and 4 of each signer
	complete []*Certificate           // not returned by Step yet; bounded by the proposals of attempts
}

type roundPair struct {
	round Round
	pair  price.Pair
}

// attempt is what the node holds of one attempt. Its bound is time: the Receive methods take nothing of attempts that
// are further away than GP_CLOCKSKEW, and Step forgets those that are.
type attempt struct {
	Attempt
	start, end time.Time
	observers  []signing.Address                // ascending; none in an open network
	held       map[signing.Address]*Observation // at most MaxSigners
	order      []signing.Address                // the observers of held by place: the order of their turns
	timer      time.Time                        // since when it holds observations of quorum observers; zero: it does not
	proposed   bool
	proposals  map[signing.Address]*proposal // the first report of each proposer; at most MaxSigners of others
	finished   bool                          // it is over, and quiet is known
	quiet      []Quiet                       // ascending by pair
}

// proposal is a report that has no quorum yet, or a certificate.
type proposal struct {
	ProposalState
	arrival int       // how many proposals came before it
	size    int       // of its message, in bytes
	ready   time.Time // since when this node would co-sign it, but for its place; zero: it would not
}

func (p *proposal) signed(by signing.Address) bool {
	return slices.ContainsFunc(p.Signed, func(s Signed) bool { return s.Signer == by })
}

// NewEngine returns the engine of a node that has seen nothing yet.
func NewEngine(policy Policy, key signing.Key) *Engine {
	return &Engine{
		policy: policy, domain: signing.NewDomain(policy.Network), key: key, self: key.Address(),
		attempts: map[Attempt]*attempt{}, decided: map[roundPair]bool{}, last: map[price.Pair]LastPrice{},
	}
}

// ToObserve returns the pairs that a node observes in an attempt: the open ones that no earlier attempt of the round
// has shown not to be due.
func (e *Engine) ToObserve(a Attempt) []price.Pair {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range e.sortedAttempts() {
		if t.Round == a.Round && t.Number < a.Number {
			e.finish(t)
		}
	}
	return slices.DeleteFunc(slices.Clone(e.policy.Pairs), func(pair price.Pair) bool {
		_, decided := e.decided[roundPair{a.Round, pair}]
		return decided
	})
}

func (e *Engine) sortedAttempts() []*attempt {
	return slices.SortedFunc(maps.Values(e.attempts), func(a, b *attempt) int { return a.start.Compare(b.start) })
}

// openPairs returns the open pairs of a round: those "of GP_PAIRS for which the node has no certificate of the round".
func (e *Engine) openPairs(r Round) []price.Pair {
	return slices.DeleteFunc(slices.Clone(e.policy.Pairs), func(pair price.Pair) bool { return e.decided[roundPair{r, pair}] })
}

// anyOpen reports whether one of a report's pairs is open.
func (e *Engine) anyOpen(r *Report) bool {
	return slices.ContainsFunc(e.policy.Pairs, func(pair price.Pair) bool {
		return !e.decided[roundPair{r.Round, pair}] && r.Answer(pair) != nil
	})
}

// Certified adds a certificate that did not come by gossip, but from the journal or from a peer.
func (e *Engine) Certified(c *Certificate) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.certify(c.Report, c.Pairs)
}

// certify notes for which pairs there is a certificate, and their prices unless it knows newer ones.
func (e *Engine) certify(r *Report, pairs []price.Pair) {
	for _, pair := range pairs {
		e.decided[roundPair{r.Round, pair}] = true
		if r.Round > e.last[pair].Round {
			e.last[pair] = LastPrice{r.Round, r.Answer(pair).Price}
		}
	}
}

// attempt returns what the node holds of an attempt. That is kept as soon as there is an observation.
func (e *Engine) attempt(a Attempt) *attempt {
	if t := e.attempts[a]; t != nil {
		return t
	}
	start, end, _ := e.policy.Times(a)
	return &attempt{
		Attempt: a, start: start, end: end, observers: e.policy.Observers(a),
		held: map[signing.Address]*Observation{}, proposals: map[signing.Address]*proposal{},
	}
}

// Observe takes the prices that this node fetched in an attempt, and returns the message to publish: once an attempt
// "and never after its end", otherwise nil. observedAt is when the first of them came.
func (e *Engine) Observe(now, observedAt time.Time, a Attempt, quotes []price.Quote) ([]byte, error) {
	if _, end, exists := e.policy.Times(a); !exists || !now.Before(end) || len(quotes) == 0 {
		return nil, nil
	}
	o, err := newObservation(e.domain, e.key, a, observedAt, quotes)
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.hold(now, e.attempt(a), o) {
		return nil, nil
	}
	return proto.Marshal(o.message)
}

// takes reports whether the node would hold an observation of an observer.
func (e *Engine) takes(t *attempt, observer signing.Address) bool {
	if t.held[observer] != nil { // "observation: of an observer of the attempt, and its first"
		return false
	}
	if !e.policy.Open() {
		return contains(t.observers, observer)
	}
	// "in an open network everybody, and a node holds its own observation and the first 30 others"
	others := len(t.held)
	if t.held[e.self] != nil {
		others--
	}
	return observer == e.self || others < MaxSigners-1
}

// hold keeps an observation whose signature was verified. It returns false if the node has no use for it.
func (e *Engine) hold(now time.Time, t *attempt, o *Observation) bool {
	if !e.takes(t, o.Observer) {
		return false
	}
	e.attempts[t.Attempt] = t
	t.held[o.Observer] = o
	t.order = append(t.order, o.Observer)
	t.sortByPlace(t.order)
	// "In each attempt a node starts a timer when it holds observations of quorum observers; its own counts"
	if t.timer.IsZero() && len(t.held) >= e.policy.Quorum {
		t.timer = now
	}
	return true
}

// sign adds a signature to a proposal, which it completes with a "Quorum [of] attestations".
func (e *Engine) sign(now time.Time, p *proposal, a Attestation) {
	p.Signed = append(p.Signed, Signed{a, now.UTC().Truncate(time.Millisecond)})
	if len(p.Signed) != e.policy.Quorum {
		return
	}
	// "of another one it takes only pairs that are open"
	pairs := p.answered(e.openPairs(p.Round))
	if len(pairs) == 0 {
		return
	}
	e.certify(p.Report, pairs)
	e.complete = append(e.complete, p.certificate(pairs))
}

func (p *proposal) certificate(pairs []price.Pair) *Certificate {
	report := *p.Report
	report.Attestations = make([]Attestation, len(p.Signed))
	for i, s := range p.Signed {
		report.Attestations[i] = s.Attestation
	}
	slices.SortFunc(report.Attestations, func(a, b Attestation) int { return a.Signer.Compare(b.Signer) })
	return &Certificate{Report: &report, Pairs: pairs, Completed: p.Signed[len(p.Signed)-1].At}
}

// AttemptState is what a node saw of an attempt.
type AttemptState struct {
	Attempt
	Observations []*Observation // ascending by observer
	Proposals    []ProposalState
	Quiet        []Quiet // ascending by pair; none before the attempt is over
}

// ProposalState is what a node saw of a report.
type ProposalState struct {
	*Report
	Signed []Signed // in the order in which they came; at most the quorum
}

// Signed is a signature of a report.
type Signed struct {
	Attestation
	At time.Time // when it came, by this node's clock: UTC, whole milliseconds
}

// Attempts returns what the node holds of the attempts of the present, in their order.
func (e *Engine) Attempts() []AttemptState {
	e.mu.Lock()
	defer e.mu.Unlock()
	states := make([]AttemptState, 0, len(e.attempts))
	for _, t := range e.attempts {
		states = append(states, t.state())
	}
	slices.SortFunc(states, AttemptState.compare)
	return states
}

// observations returns those that the node holds, ascending by observer.
func (t *attempt) observations() []*Observation {
	return slices.SortedFunc(maps.Values(t.held), func(a, b *Observation) int { return a.Observer.Compare(b.Observer) })
}

func (t *attempt) state() AttemptState {
	s := AttemptState{Attempt: t.Attempt, Observations: t.observations(), Quiet: t.quiet}
	byArrival := func(a, b *proposal) int { return a.arrival - b.arrival }
	for _, p := range slices.SortedFunc(maps.Values(t.proposals), byArrival) {
		s.Proposals = append(s.Proposals, ProposalState{p.Report, slices.Clone(p.Signed)})
	}
	slices.SortStableFunc(s.Proposals, func(a, b ProposalState) int { return a.Signed[0].At.Compare(b.Signed[0].At) })
	return s
}

// ReportSize returns how long reports of the present may be, in bytes: those held, or what this node's pairs make of
// all observers. It is for limits on what peers send.
func (e *Engine) ReportSize() int {
	const perPair, perObserver = 30, 150 // a price and a line's end; the rest of an observation and an attestation
	observation := perObserver
	for _, pair := range e.policy.Pairs {
		observation += len(pair) + perPair
	}
	observers := min(MaxSigners, len(e.policy.Roster))
	if e.policy.Open() {
		observers = MaxSigners
	}
	size := observation * observers
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range e.attempts {
		held := 0
		for _, o := range t.held {
			held += perObserver + len(o.message.GetPrices())
		}
		size = max(size, held)
		for _, p := range t.proposals {
			size = max(size, p.size)
		}
	}
	return min(MaxReport, size)
}
