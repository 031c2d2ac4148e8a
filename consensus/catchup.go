package consensus

import (
	"iter"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file implements catch-up. A node sends a Want to a peer, the peer responds with the certificates that
// the node is missing, and the node verifies each one.

const (
	maxWantAge  = 24 * time.Hour
	maxInterval = 24 * time.Hour // the limit of GP_FETCHPRICEINTERVAL

	wantOverhead = 64 // upper bound on the size of a Want, excluding its pairs and bitmap
	pairOverhead = 2  // bytes of tag and length before each pair
)

// WantFrom returns the first round of a Want that ends at round until. The range covers 24 hours, or as many
// rounds as fit in a 64 KiB request (rule 7.1).
func (p *Policy) WantFrom(until Round) Round {
	room := MaxWant - wantOverhead
	for _, pair := range p.Pairs {
		room -= len(pair) + pairOverhead
	}
	roundsThatFit := max(1, 8*room/len(p.Pairs))
	earlierRounds := min(roundsThatFit-1, int(maxWantAge/p.Interval))
	span := Round(earlierRounds) * p.roundLength()
	return until - min(until, span) // avoid underflow: a machine without an RTC battery boots in 1970
}

// NewWantByCertificates encodes a request for the certificates that this node is missing between rounds from
// and until, inclusive. certified yields the round and the sorted pairs of each certificate it already has.
func (p *Policy) NewWantByCertificates(
	from, until Round, certified iter.Seq2[Round, []price.Pair],
) ([]byte, error) {
	interval := p.roundLength()
	rounds := int((until-from)/interval + 1)
	// Rule 7.1: the bitmap has one bit per round and pair, in round-major order, least significant bit first.
	// A set bit means that the requester already has a certificate.
	bits := make([]byte, (rounds*len(p.Pairs)+7)/8)
	for round, pairs := range certified {
		if round < from || round > until || (round-from)%interval != 0 {
			continue
		}
		first := int((round-from)/interval) * len(p.Pairs)
		for i := range commonIndexes(p.Pairs, pairs) {
			bit := first + i
			bits[bit/8] |= 1 << (bit % 8)
		}
	}
	return proto.Marshal(&wire.Want{
		Interval: uint64(interval),
		From:     uint64(from),
		Until:    uint64(until),
		Pairs:    pairNames(p.Pairs),
		Have:     bits,
	})
}

// Want is a peer's request for the certificates it is missing.
type Want struct {
	Interval    time.Duration // the distance between the rounds in the bitmap, 1 s to 24 h
	From, Until Round         // inclusive range
	message     *wire.Want
}

// ReadWant decodes and validates a peer's request. Errors wrap ErrRejected or ErrIgnored.
func ReadWant(data []byte) (*Want, error) {
	m := new(wire.Want)
	if err := Decode(data, m, MaxWant); err != nil {
		return nil, err
	}
	pairs := m.GetPairs()
	if !hasValidRounds(m) || len(pairs) == 0 || !strictlyAscending(pairs) {
		return nil, rejected("malformed certificate request")
	}
	rounds := (m.GetUntil()-m.GetFrom())/m.GetInterval() + 1
	if rounds*uint64(len(pairs)) > 8*uint64(len(m.GetHave())) {
		return nil, rejected("bitmap in certificate request is too short")
	}
	return &Want{
		Interval: time.Duration(m.GetInterval()) * time.Second,
		From:     Round(m.GetFrom()),
		Until:    Round(m.GetUntil()),
		message:  m,
	}, nil
}

func hasValidRounds(m *wire.Want) bool {
	interval := m.GetInterval()
	if interval == 0 || interval > uint64(maxInterval/time.Second) {
		return false
	}
	if m.GetFrom() > m.GetUntil() || m.GetUntil() > maxRound {
		return false
	}
	// Rule 7.1: both ends of the range must be multiples of the interval.
	return m.GetFrom()%interval == 0 && m.GetUntil()%interval == 0
}

// LacksAny reports whether the requester is missing a certificate in round r for any of the given pairs,
// which must be sorted. A round that begins during a requested round has no bits, so it counts as missing.
func (w *Want) LacksAny(r Round, pairs []price.Pair) bool {
	interval := Round(w.message.GetInterval())
	if r < w.From || r >= w.Until+interval {
		return false
	}
	requested := w.message.GetPairs()
	first := int((r-w.From)/interval) * len(requested)
	for i := range commonIndexes(requested, pairs) {
		bit := first + i
		if r%interval != 0 || w.message.GetHave()[bit/8]&(1<<(bit%8)) == 0 {
			return true
		}
	}
	return false
}

// ReceiveCertificate verifies a certificate that a peer sent in response to a Want. It does not modify the
// engine, because only the journal knows which pairs are still open in past rounds. The caller writes the
// certificate to the journal and then calls Certified. Errors wrap ErrRejected or ErrIgnored.
func (e *Engine) ReceiveCertificate(now time.Time, m *wire.Report) (*Certificate, error) {
	if proto.Size(m) > MaxReport {
		return nil, rejected("certificate is too large")
	}
	verified := e.verifiedObservations(m)
	r, err := readReport(e.domain, e.known, m, verified)
	if err != nil {
		return nil, err
	}
	// Rule 7.2: the round must have started. The signers checked the attempt against the interval of that time.
	if r.Number >= uint64(maxInterval/AttemptLength) || now.Before(r.Round.Start()) {
		return nil, ignored("certificate is for an invalid or future attempt")
	}
	// Rule 7.2: discard attestations from non-members. The rest must still form a quorum.
	term := e.policy.In(r.Round)
	r.Attestations = slices.DeleteFunc(r.Attestations, func(a Attestation) bool {
		return !term.Has(a.Signer)
	})
	if !HasQuorum(r.Attestations, term) {
		return nil, ignored("certificate is not signed by a quorum")
	}
	// Rule 7.2: the certificate must cover at least one pair in GP_PAIRS.
	pairs := intersect(e.policy.Pairs, r.pairs)
	if len(pairs) == 0 {
		return nil, ignored("certificate has none of this node's pairs")
	}
	r.computeAnswers(e.domain, e.known)
	if err := checkPastObservers(r, term); err != nil {
		return nil, err
	}
	// Rule 7.2: verify the observation signatures too, because the root does not cover them. Otherwise a peer
	// could corrupt one, and other peers would penalize this node for serving it.
	if err := r.verifySignatures(e.domain, verified); err != nil {
		return nil, err
	}
	// Rule 7.3: the completion time is the arrival time, capped at the last moment at which an honest node can
	// have signed. A busy node co-signs after the attempt has ended, and its clock may be behind.
	_, end, _ := e.policy.Times(r.Attempt)
	completed := end.Add(e.policy.grace() + e.policy.ClockSkew)
	if now.Before(completed) {
		completed = now
	}
	return &Certificate{Report: r, Pairs: pairs, Completed: wholeMillis(completed)}, nil
}

// checkPastObservers verifies that every observer of a fetched certificate is a member, and that every pair
// was observed by a quorum (rule 7.2). The remaining report checks are skipped: the signers already ran them,
// with settings that may have changed since.
func checkPastObservers(r *Report, term roster.Term) error {
	// The root does not cover observer addresses, so any peer could re-sign an observation with its own key.
	// A plain list can't tell a former member from an outsider, so a former member's observation fails too.
	for _, o := range r.Observations {
		if !term.Has(o.Observer) {
			return ignored("report has an observation from a non-member")
		}
	}
	for i := range r.Answers {
		if r.Answers[i].Observers < term.Quorum {
			return ignored("report has a pair without quorum support")
		}
	}
	return nil
}

// Certified records a certificate loaded from the journal or fetched from a peer, so that the node stops
// working on its pairs in that round. It is idempotent.
func (e *Engine) Certified(c *Certificate) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ledger.close(c)
	e.noteOwnHistory(c)
}

// Forget undoes Certified for a certificate that does not have a quorum under a new roster. If its round is
// still in progress, the next attempt works on its pairs again.
func (e *Engine) Forget(c *Certificate) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ledger.reopen(c)
}
