package consensus

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// maxDelay is how old an observation may be on arrival, on top of GP_CLOCKSKEW.
const maxDelay = 5 * time.Second

// ToObserve begins an attempt: it finishes the earlier attempts of the round, and returns the pairs to fetch.
// These are the open pairs, except those that were not due in an earlier attempt, or that the [Load] skips.
func (e *Engine) ToObserve(a Attempt) []price.Pair {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range e.attempts {
		if t.Round == a.Round && t.Number < a.Number {
			e.recordQuietPairs(t)
		}
	}
	return e.part(a, e.ledger.pairsWith(a.Round, undecided))
}

// Observe signs the prices that this node fetched in an attempt, and returns the message to publish.
// observedAt is when the first price came. The message is nil if there is nothing to publish: only an
// observer publishes, once an attempt and never after its end (rule 4.1).
func (e *Engine) Observe(now, observedAt time.Time, a Attempt, quotes []price.Quote) ([]byte, error) {
	_, end, exists := e.policy.Times(a)
	if !exists || !now.Before(end) || len(quotes) == 0 {
		return nil, nil
	}
	o, err := signObservation(e.domain, e.known, e.key, a, observedAt, quotes)
	if err != nil {
		return nil, err
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	t := e.attemptOrEmpty(a)
	if !e.needsObservation(t, e.self) {
		return nil, nil
	}
	e.addObservation(now, t, o)
	t.observed = now
	e.lastObserved = t
	return proto.Marshal(o.message)
}

// ReceiveObservation checks and holds a message of the topic observations. A nil error says to pass it on;
// other errors wrap ErrRejected or ErrIgnored.
func (e *Engine) ReceiveObservation(now time.Time, data []byte) error {
	m := new(wire.Observation)
	if err := Decode(data, m, MaxObservation); err != nil {
		return err
	}
	if e.tooLate(now, m, 0) {
		return ignored("observation that is too late for a busy node")
	}
	o, err := readObservation(e.domain, e.known, m)
	if err != nil {
		return err
	}
	if !e.policy.timely(now, o.Attempt) {
		return ignored("observation of another time")
	}

	e.mu.Lock()
	needed := e.needsObservation(e.attemptOrEmpty(o.Attempt), o.Observer)
	e.mu.Unlock()
	if !needed {
		return ignored("observation of a non-member, or not the first")
	}
	// Rule 4.2: abs(now - observedAt) <= GP_CLOCKSKEW + 5 s.
	if now.Sub(o.ObservedAt).Abs() > e.policy.ClockSkew+maxDelay {
		return ignored("observation by a wrong clock")
	}
	if err := o.verifySignature(); err != nil {
		return err
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	t := e.attemptOrEmpty(o.Attempt)
	if !e.needsObservation(t, o.Observer) {
		return ignored("observation that is not the first")
	}
	e.addObservation(now, t, o)
	return nil
}

func (e *Engine) needsObservation(t *attempt, observer signing.Address) bool {
	// Rule 4.2: only the first observation of each observer of the attempt counts.
	if t.held[observer] != nil {
		return false
	}
	if !e.policy.Open() {
		return contains(t.observers, observer)
	}
	// Rule 1.1: in an open network a node holds its own observation and the first 30 others.
	others := len(t.held)
	if t.held[e.self] != nil {
		others--
	}
	return observer == e.self || others < MaxSigners-1
}

// addObservation holds a needed and verified observation, and gives its observer a turn.
func (e *Engine) addObservation(now time.Time, t *attempt, o *Observation) {
	if i, found := e.searchAttempts(t.Attempt); !found {
		e.attempts = slices.Insert(e.attempts, i, t)
	}
	t.held[o.Observer] = o
	t.lastArrival = now
	// Rule 4.4: all observers of whom it holds one have turns in the order of their places.
	t.turns = append(t.turns, o.Observer)
	t.sortByPlace(t.turns)
	// Rule 4.4: in each attempt a node starts a timer when it holds observations of quorum observers; its own
	// counts.
	if t.firstTurn.IsZero() && len(t.held) >= t.term.Quorum {
		t.firstTurn = now
	}
}

// ReceiveReport checks and holds a message of the topic reports. A nil error says to pass it on; other errors
// wrap ErrRejected or ErrIgnored.
func (e *Engine) ReceiveReport(now time.Time, data []byte) error {
	m := new(wire.Report)
	if err := Decode(data, m, MaxReport); err != nil {
		return err
	}
	if len(m.GetObservations()) > 0 && e.tooLate(now, m.GetObservations()[0], e.policy.grace()) {
		return ignored("report that is too late for a busy node")
	}
	verified := e.verifiedObservations(m)
	r, err := readReport(e.domain, e.known, m, verified)
	if err != nil {
		return err
	}
	// Rule 4.2: on the topic it has one attestation, the proposer's.
	if len(r.Attestations) != 1 || r.Attestations[0].Signer != r.Proposer {
		return rejected("attestations of a report")
	}
	if !e.policy.timely(now, r.Attempt) {
		return ignored("report of another time")
	}

	e.mu.Lock()
	err = e.checkReportNeeded(r)
	e.mu.Unlock()
	if err != nil {
		return err
	}
	if err := e.policy.checkSupport(r); err != nil {
		return err
	}
	r.computeAnswers(e.domain, e.known)
	if err := r.verifySignatures(e.domain, verified); err != nil {
		return err
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.checkReportNeeded(r); err != nil {
		return err
	}
	e.addReceivedReport(now, r, len(data))
	return nil
}

// verifiedObservations returns the observations that the node holds of a report's attempt. The report mostly
// repeats them, and they need not be parsed and verified again. It locks e.mu itself.
func (e *Engine) verifiedObservations(m *wire.Report) map[signing.Address]*Observation {
	if len(m.GetObservations()) == 0 {
		return nil
	}
	first := m.GetObservations()[0]
	e.mu.Lock()
	defer e.mu.Unlock()
	i, found := e.searchAttempts(Attempt{Round(first.GetRound()), first.GetAttempt()})
	if !found {
		return nil
	}
	return maps.Clone(e.attempts[i].held)
}

func (e *Engine) checkReportNeeded(r *Report) error {
	t := e.attemptOrEmpty(r.Attempt)
	// Rule 4.2: the first of its proposer in the attempt, of which the node holds fewer than 31 reports.
	if t.proposalOf(r.Proposer) != nil || len(t.proposals) >= MaxSigners {
		return ignored("second report of a proposer")
	}
	// Rule 4.2: one of its pairs is open.
	if !e.ledger.anyOpen(r.Round, r.pairs) {
		return ignored("report without an open pair")
	}
	return nil
}

// checkSupport checks that a quorum of the attempt's observers saw each price of a report. This rule keeps
// false prices out.
func (p *Policy) checkSupport(r *Report) error {
	// Rule 4.2: its observers are observers of the attempt.
	term := p.In(r.Round)
	observers := r.observersAmong(term.Members)
	for _, o := range r.Observations {
		if !p.Open() && !contains(observers, o.Observer) {
			return ignored("report with the observation of a non-member")
		}
	}
	for _, seen := range pricesByPair(r.Observations, r.pairs) {
		if !p.supported(seen, term.Quorum) {
			return ignored("report with a pair that too few support")
		}
	}
	return nil
}

// supported reports for the prices seen of one pair whether at least quorum of the report's observations lie
// within GP_MAXDEVIATION of its price (rule 4.5).
func (p *Policy) supported(seen []price.Price, quorum int) bool {
	answer := price.LowerMedian(seen)
	near := 0
	for _, s := range seen {
		// Rule 4.5: |price - seen| x 10^6 <= seen x ppm.
		if answer.Within(s, p.MaxDeviation) {
			near++
		}
	}
	return near >= quorum
}

// addReceivedReport holds a needed and verified report, whose message has size bytes.
func (e *Engine) addReceivedReport(now time.Time, r *Report, size int) {
	t := e.attemptOrEmpty(r.Attempt)
	// Rule 4.3: an observation inside a report is held like one that came alone, whatever its age.
	for _, o := range r.Observations {
		if e.needsObservation(t, o.Observer) {
			e.addObservation(now, t, o)
		}
	}
	p := e.addProposal(now, t, r, size)
	// Rule 4.3: an attestation may arrive before its report.
	for _, a := range e.early {
		if a.root == r.Root && e.needsAttestation(p, a.Signer) {
			e.addAttestation(now, p, a.Attestation)
		}
	}
}

// Of attestations that come before their reports a node holds the last 4 of each member, 124 in all
// (rule 4.3).
const (
	maxEarlyPerSigner = 4
	maxEarly          = maxEarlyPerSigner * MaxSigners
)

// ReceiveAttestation checks and holds a message of the topic attestations. A nil error says to pass it on;
// other errors wrap ErrRejected or ErrIgnored.
func (e *Engine) ReceiveAttestation(now time.Time, data []byte) error {
	a, err := readSignedRoot(data)
	if err != nil {
		return err
	}
	// An attestation names no round. Its report decides whether the signer counts.
	if !e.policy.Admits(a.Signer, now) {
		return ignored("attestation of a non-member")
	}

	e.mu.Lock()
	err = e.checkAttestationNeeded(now, a)
	e.mu.Unlock()
	if err != nil {
		return err
	}
	if signing.Verify(PricesDigest(e.domain, a.root), a.Signer, a.Signature) != nil {
		return rejected("signature of an attestation")
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.checkAttestationNeeded(now, a); err != nil {
		return err
	}
	p := e.proposalWithRoot(a.root)
	if p == nil {
		// Rule 4.3: if its signature is good it is held for that report, but not passed on.
		e.addEarlyAttestation(a)
		return ignored("attestation before its report")
	}
	e.addAttestation(now, p, a.Attestation)
	return nil
}

// signedRoot is an attestation that travels alone, with the root that it signs.
type signedRoot struct {
	Attestation
	root signing.Digest
}

func readSignedRoot(data []byte) (signedRoot, error) {
	m := new(wire.Attestation)
	if err := Decode(data, m, MaxAttestation); err != nil {
		return signedRoot{}, err
	}
	if !isAddress(m.GetSigner()) || !isSignature(m.GetSignature()) || !isDigest(m.GetRoot()) {
		return signedRoot{}, rejected("form of an attestation")
	}
	return signedRoot{
		Attestation: Attestation{signing.Address(m.GetSigner()), signing.Signature(m.GetSignature())},
		root:        signing.Digest(m.GetRoot()),
	}, nil
}

func (e *Engine) checkAttestationNeeded(now time.Time, a signedRoot) error {
	p := e.proposalWithRoot(a.root)
	if p == nil {
		if slices.Contains(e.early, a) {
			return ignored("attestation that is known")
		}
		return nil
	}
	if !e.policy.timely(now, p.Attempt) {
		return ignored("attestation of another time")
	}
	// Rule 4.2: the attestation must be new, and the node must hold its report, still without a quorum.
	if !e.needsAttestation(p, a.Signer) {
		return ignored("attestation that is not needed")
	}
	return nil
}

// proposalWithRoot returns nil if no report with that root has come.
func (e *Engine) proposalWithRoot(root signing.Digest) *proposal {
	for _, t := range e.attempts {
		for _, p := range t.proposals {
			if p.Root == root {
				return p
			}
		}
	}
	return nil
}

// addEarlyAttestation holds an attestation until its report comes. A signer at its limit loses its own oldest
// attestation, so one member can't push out those of the others.
func (e *Engine) addEarlyAttestation(a signedRoot) {
	var ofSigner []int // indexes into e.early
	for i, held := range e.early {
		if held.Signer == a.Signer {
			ofSigner = append(ofSigner, i)
		}
	}
	switch {
	case len(ofSigner) >= maxEarlyPerSigner:
		oldest := ofSigner[0]
		e.early = slices.Delete(e.early, oldest, oldest+1)
	case len(e.early) >= maxEarly:
		e.early = slices.Delete(e.early, 0, 1)
	}
	e.early = append(e.early, a)
}
