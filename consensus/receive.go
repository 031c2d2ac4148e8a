package consensus

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

const (
	maxDelay = 5 * time.Second // that an observation may take, beside GP_CLOCKSKEW

	// "the last 4 of each member, 124 in all"
	maxEarlyEach = 4
	maxEarly     = maxEarlyEach * MaxSigners
)

// ReceiveObservation takes a message of the topic observations. A nil error says to pass it on.
func (e *Engine) ReceiveObservation(now time.Time, data []byte) error {
	m := new(wire.Observation)
	if err := Decode(data, m, MaxObservation); err != nil {
		return err
	}
	o, err := readObservation(e.domain, m)
	if err != nil {
		return err
	}
	if !e.policy.timely(now, o.Attempt) {
		return ignored("observation of another time")
	}
	e.mu.Lock()
	takes := e.takes(e.attempt(o.Attempt), o.Observer)
	e.mu.Unlock()
	if !takes {
		return ignored("observation of a non-member, or not the first")
	}
	// "abs(now - observedAt) <= GP_CLOCKSKEW + 5 s"
	if now.Sub(o.ObservedAt).Abs() > e.policy.ClockSkew+maxDelay {
		return ignored("observation by a wrong clock")
	}
	if err := o.verify(); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.hold(now, e.attempt(o.Attempt), o) { // another one came while this one was verified
		return ignored("observation that is not the first")
	}
	return nil
}

// ReceiveReport takes a message of the topic reports. A nil error says to pass it on.
func (e *Engine) ReceiveReport(now time.Time, data []byte) error {
	m := new(wire.Report)
	if err := Decode(data, m, MaxReport); err != nil {
		return err
	}
	r, err := e.readReport(m)
	if err != nil {
		return err
	}
	// "on the topic it has one attestation, the proposer's"
	if len(r.Attestations) != 1 || r.Attestations[0].Signer != r.Proposer {
		return rejected("attestations of a report")
	}
	if !e.policy.timely(now, r.Attempt) {
		return ignored("report of another time")
	}
	e.mu.Lock()
	err = e.wants(r)
	e.mu.Unlock()
	if err != nil {
		return err
	}
	if err := e.check(r); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.wants(r); err != nil { // another one came while this one was checked
		return err
	}
	t := e.attempt(r.Attempt)
	// "An observation inside a report is held like one that came alone, whatever its age"
	for _, o := range r.Observations {
		e.hold(now, t, o)
	}
	p := &proposal{ProposalState: ProposalState{Report: r}, size: len(data), arrival: len(t.proposals)}
	t.proposals[r.Proposer] = p
	e.sign(now, p, r.Attestations[0])
	for _, a := range e.early { // "if its signature is good it is held for that report"
		if a.root == r.Root && !p.signed(a.Signer) && len(p.Signed) < e.policy.Quorum {
			e.sign(now, p, a.Attestation)
		}
	}
	return nil
}

// readReport reads a report. Observations that the node holds need no check of their signatures any more.
func (e *Engine) readReport(m *wire.Report) (*Report, error) {
	var held map[signing.Address]*Observation
	if list := m.GetObservations(); len(list) > 0 {
		e.mu.Lock()
		if t := e.attempts[Attempt{Round(list[0].GetRound()), list[0].GetAttempt()}]; t != nil {
			held = maps.Clone(t.held)
		}
		e.mu.Unlock()
	}
	return readReport(e.domain, m, held)
}

// wants checks that the node has a use for a report.
func (e *Engine) wants(r *Report) error {
	// "the first of its proposer in the attempt". In an open network, where everybody may propose, a node holds 31.
	if t := e.attempt(r.Attempt); t.proposals[r.Proposer] != nil || len(t.proposals) >= MaxSigners {
		return ignored("second report of a proposer")
	}
	if !e.anyOpen(r) { // "one of its pairs is open"
		return ignored("report without an open pair")
	}
	return nil
}

// check checks the content of a report that came by gossip.
func (e *Engine) check(r *Report) error {
	if !e.policy.Open() { // "its observers are observers of the attempt"
		observers := e.policy.Observers(r.Attempt)
		for _, o := range r.Observations {
			if !contains(observers, o.Observer) {
				return ignored("report with the observation of a non-member")
			}
		}
	}
	for _, seen := range r.seen(r.pairs()) { // "and all are *supported*"
		if !e.policy.supports(seen) {
			return ignored("report with a pair that too few support")
		}
	}
	return e.verifySignatures(r)
}

func (e *Engine) verifySignatures(r *Report) error {
	// "every signature, unless the same bytes were verified for the same signer and digest before"
	for _, o := range r.unverified {
		if err := o.verify(); err != nil {
			return err
		}
	}
	digest := PricesDigest(e.domain, r.Root)
	for _, a := range r.Attestations {
		if signing.Verify(digest, a.Signer, a.Signature) != nil {
			return rejected("signature of a report")
		}
	}
	return nil
}

// ReceiveAttestation takes a message of the topic attestations. A nil error says to pass it on.
func (e *Engine) ReceiveAttestation(now time.Time, data []byte) error {
	m := new(wire.Attestation)
	if err := Decode(data, m, MaxAttestation); err != nil {
		return err
	}
	if len(m.GetSigner()) != len(signing.Address{}) || len(m.GetSignature()) != len(signing.Signature{}) ||
		len(m.GetRoot()) != len(signing.Digest{}) {
		return rejected("form of an attestation")
	}
	a := signedRoot{
		Attestation{signing.Address(m.GetSigner()), signing.Signature(m.GetSignature())}, signing.Digest(m.GetRoot()),
	}
	if !e.policy.Member(a.Signer) { // "a member's"
		return ignored("attestation of a non-member")
	}
	e.mu.Lock()
	_, err := e.needs(now, a)
	e.mu.Unlock()
	if err != nil {
		return err
	}
	if signing.Verify(PricesDigest(e.domain, a.root), a.Signer, a.Signature) != nil {
		return rejected("signature of an attestation")
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	p, err := e.needs(now, a)
	if err != nil {
		return err
	}
	if p == nil { // "it is held for that report [..], but not passed on"
		e.holdEarly(a)
		return ignored("attestation before its report")
	}
	e.sign(now, p, a.Attestation)
	return nil
}

// needs returns the proposal that an attestation is for, nil if its report has not come. The error says that it is not
// needed: "and new; the node holds its report, without a quorum".
func (e *Engine) needs(now time.Time, a signedRoot) (*proposal, error) {
	for _, t := range e.attempts {
		for _, p := range t.proposals {
			if p.Root != a.root {
				continue
			}
			if !e.policy.timely(now, t.Attempt) {
				return nil, ignored("attestation of another time")
			}
			if p.signed(a.Signer) || len(p.Signed) >= e.policy.Quorum {
				return nil, ignored("attestation that is not needed")
			}
			return p, nil
		}
	}
	if slices.Contains(e.early, a) {
		return nil, ignored("attestation that is known")
	}
	return nil, nil
}

func (e *Engine) holdEarly(a signedRoot) {
	var same []int // places of those of its signer
	for i, b := range e.early {
		if b.Signer == a.Signer {
			same = append(same, i)
		}
	}
	if len(same) >= maxEarlyEach {
		e.early = slices.Delete(e.early, same[0], same[0]+1)
	} else if len(e.early) >= maxEarly {
		e.early = slices.Delete(e.early, 0, 1)
	}
	e.early = append(e.early, a)
}

// ReceiveCertificate takes a report that a peer answered to a Want. The caller keeps the certificate
// in its journal, which decides which of its pairs are open, and then calls Certified.
func (e *Engine) ReceiveCertificate(now time.Time, m *wire.Report) (*Certificate, error) {
	if proto.Size(m) > MaxReport {
		return nil, rejected("length of a certificate")
	}
	r, err := e.readReport(m)
	if err != nil {
		return nil, err
	}
	// "round and attempt exist with this node's interval, and the round has begun"
	if _, _, exists := e.policy.Times(r.Attempt); !exists || now.Before(r.Round.Start()) {
		return nil, ignored("certificate of another time")
	}
	r.Attestations = slices.DeleteFunc(r.Attestations, func(a Attestation) bool { return !e.policy.Member(a.Signer) })
	if len(r.Attestations) < e.policy.Quorum {
		return nil, ignored("certificate without a quorum")
	}
	pairs := r.answered(e.policy.Pairs)
	if len(pairs) == 0 {
		return nil, ignored("certificate of other pairs")
	}
	for _, o := range r.Observations {
		if !e.policy.Member(o.Observer) {
			return nil, ignored("report with the observation of a non-member")
		}
	}
	if slices.ContainsFunc(r.Answers, func(a Answer) bool { return a.Observers < e.policy.Quorum }) {
		return nil, ignored("report with a pair that too few support")
	}
	if err := e.verifySignatures(r); err != nil {
		return nil, err
	}
	// "A fetched certificate counts as signed when it arrives, at the latest when its attempt ended"
	if _, end, _ := e.policy.Times(r.Attempt); end.Before(now) {
		now = end
	}
	return &Certificate{Report: r, Pairs: pairs, Completed: now.UTC().Truncate(time.Millisecond)}, nil
}
