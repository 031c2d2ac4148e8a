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

// maxDelay is the maximum age of an observation on arrival, in addition to GP_CLOCKSKEW.
const maxDelay = 5 * time.Second

// ToObserve starts an attempt. It finalizes the round's earlier attempts and returns the pairs to fetch: the
// open pairs, minus any that were not due in an earlier attempt or that the [Load] skips.
func (e *Engine) ToObserve(a Attempt) []price.Pair {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range e.attempts {
		if t.Round == a.Round && t.Number < a.Number {
			e.recordQuietPairs(t)
		}
	}
	return e.subset(a, e.ledger.pairsWith(a.Round, undecided))
}

// Observe signs the prices that this node fetched in an attempt and returns the message to publish.
// observedAt is when the first price arrived. The message is nil if there are no quotes, the attempt has
// ended, or the node is not an observer or has already observed in this attempt (rule 4.1).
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

// ReceiveObservation validates and records a message from the observations topic. A nil error means that the
// message should be forwarded. Errors wrap ErrRejected or ErrIgnored.
func (e *Engine) ReceiveObservation(now time.Time, data []byte) error {
	m := new(wire.Observation)
	if err := Decode(data, m, MaxObservation); err != nil {
		return err
	}
	if e.tooLate(now, m, 0) {
		return ignored("late observation dropped under load")
	}
	o, err := readObservation(e.domain, e.known, m)
	if err != nil {
		return err
	}
	if !e.policy.inWindow(now, o.Attempt) {
		return ignored("observation is outside its attempt's time window")
	}

	e.mu.Lock()
	needed := e.needsObservation(e.attemptOrEmpty(o.Attempt), o.Observer)
	e.mu.Unlock()
	if !needed {
		return ignored("observation is from a non-observer or is a duplicate")
	}
	// Rule 4.2: the timestamp must be within GP_CLOCKSKEW + 5 s of the local clock.
	if now.Sub(o.ObservedAt).Abs() > e.policy.ClockSkew+maxDelay {
		return ignored("observation timestamp is too far from the local clock")
	}
	if err := o.verifySignature(); err != nil {
		return err
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	t := e.attemptOrEmpty(o.Attempt)
	if !e.needsObservation(t, o.Observer) {
		return ignored("observation is from a non-observer or is a duplicate")
	}
	e.addObservation(now, t, o)
	return nil
}

func (e *Engine) needsObservation(t *attempt, observer signing.Address) bool {
	// Rule 4.2: accept one observation per attempt from each of the attempt's observers.
	if t.held[observer] != nil {
		return false
	}
	if !e.policy.Open() {
		return contains(t.observers, observer)
	}
	// Rule 1.1: in an open network, accept this node's observation and the first 30 from other nodes.
	others := len(t.held)
	if t.held[e.self] != nil {
		others--
	}
	return observer == e.self || others < MaxSigners-1
}

// addObservation records a verified observation and gives its observer a turn. The caller must have checked
// needsObservation.
func (e *Engine) addObservation(now time.Time, t *attempt, o *Observation) {
	if i, found := e.searchAttempts(t.Attempt); !found {
		e.attempts = slices.Insert(e.attempts, i, t)
	}
	t.held[o.Observer] = o
	t.lastArrival = now
	// Rule 4.4: only observers whose observation has arrived get a turn.
	t.turns = append(t.turns, o.Observer)
	t.sortInTurnOrder(t.turns)
	// Rule 4.4: the first turn starts once a quorum of observations has arrived, including this node's own.
	if t.firstTurn.IsZero() && len(t.held) >= t.term.Quorum {
		t.firstTurn = now
	}
}

// ReceiveReport validates and records a message from the reports topic. A nil error means that the message
// should be forwarded. Errors wrap ErrRejected or ErrIgnored.
func (e *Engine) ReceiveReport(now time.Time, data []byte) error {
	m := new(wire.Report)
	if err := Decode(data, m, MaxReport); err != nil {
		return err
	}
	if len(m.GetObservations()) > 0 && e.tooLate(now, m.GetObservations()[0], e.policy.grace()) {
		return ignored("late report dropped under load")
	}
	verified := e.verifiedObservations(m)
	r, err := readReport(e.domain, e.known, m, verified)
	if err != nil {
		return err
	}
	// Rule 4.2: a gossiped report carries only its proposer's attestation.
	if len(r.Attestations) != 1 || r.Attestations[0].Signer != r.Proposer {
		return rejected("report must have only its proposer's attestation")
	}
	if !e.policy.inWindow(now, r.Attempt) {
		return ignored("report is outside its attempt's time window")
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

// verifiedObservations returns the already verified observations for a report's attempt. The report usually
// contains the same ones, which then need not be parsed and verified again. It acquires e.mu.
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
	// Rule 4.2: accept one report per proposer, and at most 31 per attempt.
	if t.proposalOf(r.Proposer) != nil || len(t.proposals) >= MaxSigners {
		return ignored("too many reports for this proposer or attempt")
	}
	// Rule 4.2: at least one of the report's pairs must still be open.
	if !e.ledger.anyOpen(r.Round, r.pairs) {
		return ignored("report has no open pairs")
	}
	return nil
}

// checkSupport verifies that a quorum of the attempt's observers supports every median in a report. This is
// the check that keeps fabricated prices from being signed.
func (p *Policy) checkSupport(r *Report) error {
	// Rule 4.2: every observation must come from one of the attempt's observers.
	term := p.In(r.Round)
	observers := r.observersAmong(term.Members)
	for _, o := range r.Observations {
		if !p.Open() && !contains(observers, o.Observer) {
			return ignored("report has an observation from a non-member")
		}
	}
	for pair, seen := range pricesByPair(r.Observations, r.pairs) {
		if !p.supported(r.Round, p.Limits[pair], seen, term.Quorum) {
			return ignored("report has a pair without quorum support")
		}
	}
	return nil
}

// supported reports whether the median of a pair's observed prices is within the pair's bounds and cap, and at least
// quorum of those prices agree with it (rule 4.5).
func (p *Policy) supported(round Round, limits price.Limits, seen []price.Price, quorum int) bool {
	median := price.LowerMedian(seen)
	if limits.CheckMedian(median, round.Start()) != nil {
		return false
	}
	limit := p.agreementLimitUnder(limits)
	near := 0
	for _, s := range seen {
		// Rule 4.5: the tolerance is relative to the observed price, not to the median.
		if median.Within(s, limit) {
			near++
		}
	}
	return near >= quorum
}

// addReceivedReport records a verified report whose encoded length is size. The caller must have called
// checkReportNeeded.
func (e *Engine) addReceivedReport(now time.Time, r *Report, size int) {
	t := e.attemptOrEmpty(r.Attempt)
	// Rule 4.3: record the report's observations as if they had arrived separately, but without the age
	// check.
	for _, o := range r.Observations {
		if e.needsObservation(t, o.Observer) {
			e.addObservation(now, t, o)
		}
	}
	p := e.addProposal(now, t, r, size)
	// Rule 4.3: apply any attestations that arrived before the report.
	for _, a := range e.early {
		if a.root == r.Root && e.needsAttestation(p, a.Signer) {
			e.addAttestation(now, p, a.Attestation)
		}
	}
}

// Limits on attestations that are buffered until their report arrives: 4 per signer and 124 in total
// (rule 4.3).
const (
	maxEarlyPerSigner = 4
	maxEarly          = maxEarlyPerSigner * MaxSigners
)

// ReceiveAttestation validates and records a message from the attestations topic. A nil error means that the
// message should be forwarded. Errors wrap ErrRejected or ErrIgnored.
func (e *Engine) ReceiveAttestation(now time.Time, data []byte) error {
	a, err := readSignedRoot(data)
	if err != nil {
		return err
	}
	// An attestation does not specify a round, so membership in the round is checked later, against its
	// report.
	if !e.policy.Admits(a.Signer, now) {
		return ignored("attestation from a non-member")
	}

	e.mu.Lock()
	err = e.checkAttestationNeeded(now, a)
	e.mu.Unlock()
	if err != nil {
		return err
	}
	if signing.Verify(PricesDigest(e.domain, a.root), a.Signer, a.Signature) != nil {
		return rejected("invalid attestation signature")
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.checkAttestationNeeded(now, a); err != nil {
		return err
	}
	p := e.proposalWithRoot(a.root)
	if p == nil {
		// Rule 4.3: buffer a valid attestation until its report arrives, but don't forward it.
		e.addEarlyAttestation(a)
		return ignored("attestation arrived before its report")
	}
	e.addAttestation(now, p, a.Attestation)
	return nil
}

// signedRoot is a standalone attestation and the root that it signs.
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
		return signedRoot{}, rejected("malformed attestation")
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
			return ignored("duplicate attestation")
		}
		return nil
	}
	if !e.policy.inWindow(now, p.Attempt) {
		return ignored("attestation is outside its attempt's time window")
	}
	// Rule 4.2: the signer must be a member that has not signed yet, and the report must still need
	// signatures.
	if !e.needsAttestation(p, a.Signer) {
		return ignored("attestation is not needed")
	}
	return nil
}

// proposalWithRoot returns the proposal with the given root, or nil if its report has not arrived.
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

// addEarlyAttestation buffers an attestation until its report arrives. A signer at its limit evicts its own
// oldest entry, so one member cannot push out other members' attestations.
func (e *Engine) addEarlyAttestation(a signedRoot) {
	var bySigner []int // indexes into e.early
	for i, held := range e.early {
		if held.Signer == a.Signer {
			bySigner = append(bySigner, i)
		}
	}
	switch {
	case len(bySigner) >= maxEarlyPerSigner:
		oldest := bySigner[0]
		e.early = slices.Delete(e.early, oldest, oldest+1)
	case len(e.early) >= maxEarly:
		e.early = slices.Delete(e.early, 0, 1)
	}
	e.early = append(e.early, a)
}
