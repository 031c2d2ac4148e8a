package consensus

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

// This file is the second half of a round. The observers take turns to propose a report, the others co-sign
// it, and a quorum of attestations makes it a certificate. S in the quotes is Policy.Stage.

// Step is the result of [Engine.Step]: the work that the caller must do.
type Step struct {
	Reports      [][]byte       // to publish on the topic reports
	Attestations [][]byte       // to publish on the topic attestations
	Certificates []*Certificate // completed since the last Step; to write to disk before they are announced
	Ended        []AttemptState // attempts that the engine has just forgotten, the oldest first
	Next         time.Time      // when to call Step again at the latest; zero if nothing is scheduled
}

// wakeAt schedules the next Step, unless an earlier one is scheduled.
func (s *Step) wakeAt(at time.Time) {
	if s.Next.IsZero() || at.Before(s.Next) {
		s.Next = at
	}
}

// Step ends old attempts, proposes and co-signs, as far as the time for each has come. writable says that the
// journal takes certificates; otherwise the node does not co-sign. With an error, the result still has the
// work from before it.
func (e *Engine) Step(now time.Time, writable bool) (Step, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	var s Step
	e.endAttempts(now, &s)
	e.forgetOtherTimes(now)
	for _, t := range e.attempts {
		if !e.maySignIn(now, t) {
			continue
		}
		// A report that waits for signatures comes first: it may make this node's own needless.
		if writable {
			if err := e.cosignReports(now, t, &s); err != nil {
				return s, err
			}
		}
		if err := e.proposeInTurn(now, t, &s); err != nil {
			return s, err
		}
	}
	s.Certificates = e.completed
	e.completed = nil
	return s, nil
}

// endAttempts records the quiet pairs of attempts that are over. An attempt accepts late messages for another
// GP_CLOCKSKEW, and is then reported as ended.
func (e *Engine) endAttempts(now time.Time, s *Step) {
	for _, t := range e.attempts {
		if now.Before(t.end) {
			s.wakeAt(t.end)
			continue
		}
		e.recordQuietPairs(t)
		expiry := t.end.Add(e.policy.ClockSkew + time.Nanosecond)
		if now.Before(expiry) {
			s.wakeAt(expiry)
			continue
		}
		s.Ended = append(s.Ended, t.snapshot())
	}
}

func (e *Engine) maySignIn(now time.Time, t *attempt) bool {
	// Rule 4.1: a node without an observation of its own neither proposes nor co-signs.
	if t.held[e.self] == nil {
		return false
	}
	// Turns begin once a quorum has observed.
	if t.firstTurn.IsZero() {
		return false
	}
	// Rule 4.10: after an attempt's end only a busy node co-signs.
	return now.Before(e.cosignsUntil(t))
}

// proposeInTurn proposes, or schedules a Step for the time to do so.
func (e *Engine) proposeInTurn(now time.Time, t *attempt, s *Step) error {
	// Rule 4.10: after an attempt's end nobody proposes in it.
	if !now.Before(t.end) {
		return nil
	}
	// Rule 4.8: in its turn a node with open pairs proposes, once an attempt. After a restart the node may
	// know its own report only from a peer.
	proposed := t.turnUsed || t.proposalOf(e.self) != nil
	if proposed || !e.ledger.anyOpen(t.Round, e.pairsForTurn(t)) {
		return nil
	}
	// Rule 4.8: as soon as it holds an observation of every observer, at the latest (in an open network
	// always) S after its turn began.
	at := e.turnStart(t, e.self)
	busyAndNotFirst := e.load.Busy && t.turns[0] != e.self
	if e.policy.Open() || len(t.held) < len(t.observers) || busyAndNotFirst {
		at = at.Add(e.patience(t.end.Sub(at)))
	}
	if now.Before(at) {
		s.wakeAt(at)
		return nil
	}
	t.turnUsed = true
	return e.propose(now, t, s)
}

// turnStart returns when the turn of an observer in t.turns begins: turn k, from 0, begins 4 k S later
// (rule 4.4).
func (e *Engine) turnStart(t *attempt, observer signing.Address) time.Time {
	const stagesPerTurn = 4
	k := slices.Index(t.turns, observer)
	return t.firstTurn.Add(time.Duration(k) * stagesPerTurn * e.policy.Stage())
}

func (e *Engine) propose(now time.Time, t *attempt, s *Step) error {
	// Rule 4.8: the report has all observations that it holds, and its open pairs that are supported and due.
	observations := t.observations()
	due, _ := e.dueAndQuietPairs(t, observations)
	pairs := e.worthProposing(now, t, due)
	if len(pairs) == 0 {
		return nil
	}
	observations = e.withoutOversized(t, observations, pairs)
	r := &Report{Attempt: t.Attempt, Proposer: e.self, Observations: observations, pairs: e.known.reuse(pairs)}
	r.computeAnswers(e.domain, e.known)
	own, err := e.attest(r.Root)
	if err != nil {
		return err
	}
	r.Attestations = []Attestation{own}
	data, err := r.Encode()
	if err != nil {
		return err
	}
	e.addProposal(now, t, r, len(data))
	s.Reports = append(s.Reports, data)
	return nil
}

// addProposal starts to collect attestations for a report, whose message has size bytes. The proposer's
// attestation is the first.
func (e *Engine) addProposal(now time.Time, t *attempt, r *Report, size int) *proposal {
	p := &proposal{ProposalState: ProposalState{Report: r}, term: t.term, size: size}
	t.proposals = append(t.proposals, p)
	e.addAttestation(now, p, r.Attestations[0])
	return p
}

func (e *Engine) cosignReports(now time.Time, t *attempt, s *Step) error {
	// Rule 4.10: if several are ready at once, it signs in the order of their proposers' places.
	for _, proposer := range t.turns {
		if err := e.cosignInTurn(now, t, proposer, s); err != nil {
			return err
		}
	}
	return nil
}

// cosignInTurn co-signs the report of a proposer, or schedules a Step for the time to do so. The numbers in
// the comments are those of the conditions under Co-sign in docs/protocol.md.
func (e *Engine) cosignInTurn(now time.Time, t *attempt, proposer signing.Address, s *Step) error {
	p := t.proposalOf(proposer)
	if p == nil || !e.needsAttestation(p, e.self) || !e.approves(t, p.Report) {
		return nil
	}
	// Rule 4.10, condition 3: the proposer's turn has begun.
	if turn := e.turnStart(t, proposer); now.Before(turn) {
		s.wakeAt(turn)
		return nil
	}
	if p.readySince.IsZero() {
		p.readySince = now
	}
	// Rule 4.10, condition 4: just enough nodes sign at once. The others step in S after conditions 1 to 3 held.
	at := p.readySince
	if !e.followsProposer(p.Report, p.term.Quorum) {
		at = at.Add(e.policy.Stage())
	}
	if now.Before(at) {
		s.wakeAt(at)
		return nil
	}
	return e.cosign(now, p, s)
}

// approves reports whether this node would sign the content of a report. That a quorum saw its prices was
// checked when the report arrived.
func (e *Engine) approves(t *attempt, r *Report) bool {
	// Rule 4.10, condition 1: the node has observed in this attempt, and disagrees (beyond GP_MAXDEVIATION)
	// with at most half of the prices that it has seen too.
	if r.Disagrees(t.held[e.self], e.policy.MaxDeviation) {
		return false
	}
	// Rule 4.10, condition 2: one of the pairs is open, and observedAt lies in the attempt, give or take
	// GP_CLOCKSKEW.
	return e.ledger.anyOpen(r.Round, r.pairs) && e.policy.timely(r.ObservedAt, r.Attempt)
}

// followsProposer reports whether, of the report's observers that do not disagree in the sense of 1, the node
// is among the quorum - 1 that follow the proposer by place (after the last comes the first) (rule 4.10).
func (e *Engine) followsProposer(r *Report, quorum int) bool {
	ring := make([]signing.Address, 0, len(r.Observations))
	for _, o := range r.Observations {
		if o.Observer == r.Proposer || !r.Disagrees(o, e.policy.MaxDeviation) {
			ring = append(ring, o.Observer)
		}
	}
	r.sortByPlace(ring)
	self := slices.Index(ring, e.self)
	if self < 0 {
		return false
	}
	proposer := slices.Index(ring, r.Proposer)
	distance := (self - proposer + len(ring)) % len(ring)
	return distance < quorum
}

func (e *Engine) cosign(now time.Time, p *proposal, s *Step) error {
	own, err := e.attest(p.Root)
	if err != nil {
		return err
	}
	// Rule 4.10: it publishes its attestation alone.
	m := &wire.Attestation{Signer: own.Signer[:], Signature: own.Signature[:], Root: p.Root[:]}
	data, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	e.addAttestation(now, p, own)
	s.Attestations = append(s.Attestations, data)
	return nil
}

// attest signs a root with this node's key.
func (e *Engine) attest(root signing.Digest) (Attestation, error) {
	signature, err := e.key.Sign(PricesDigest(e.domain, root))
	return Attestation{Signer: e.self, Signature: signature}, err
}

// needsAttestation reports whether a proposal lacks both a quorum and the attestation of a signer who
// counts for its round.
func (e *Engine) needsAttestation(p *proposal, signer signing.Address) bool {
	if len(p.Signed) >= p.term.Quorum || !p.term.Has(signer) {
		return false
	}
	return !slices.ContainsFunc(p.Signed, func(s Signed) bool { return s.Signer == signer })
}

// addAttestation counts a needed and verified attestation, this node's or a peer's.
func (e *Engine) addAttestation(now time.Time, p *proposal, a Attestation) {
	p.Signed = append(p.Signed, Signed{Attestation: a, At: wholeMillis(now)})
	// Rule 4.11: quorum attestations make a report complete, with a quorum of 1 the proposal itself.
	if len(p.Signed) == p.term.Quorum {
		e.completeCertificate(now, p)
	}
}

// completeCertificate turns a proposal with a quorum into a certificate, for Step to return.
func (e *Engine) completeCertificate(now time.Time, p *proposal) {
	// Rule 4.11: for a pair and round the first certificate that a node has counts; of another one it takes
	// only pairs that are open.
	pairs := among(e.ledger.openPairs(p.Round), p.pairs)
	if len(pairs) == 0 {
		return
	}
	attestations := make([]Attestation, len(p.Signed))
	for i, s := range p.Signed {
		attestations[i] = s.Attestation
	}
	if !HasQuorum(attestations, e.policy.In(p.Round)) { // a new roster came during the attempt
		return
	}
	slices.SortFunc(attestations, func(a, b Attestation) int { return a.Signer.Compare(b.Signer) })
	c := &Certificate{
		Report:    p.withAttestations(attestations),
		Pairs:     pairs,
		Completed: wholeMillis(now),
	}
	e.ledger.close(c)
	t := e.attemptOrEmpty(p.Attempt)
	t.firstCertificate = cmp.Or(t.firstCertificate, now)
	e.completed = append(e.completed, c)
}
