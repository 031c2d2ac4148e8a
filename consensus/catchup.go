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

// This file is how a node gets the certificates that it missed. The node writes a Want, a peer reads it and
// answers with certificates, and the node checks each of them.

const (
	maxWantAge = 24 * time.Hour

	wantOverhead = 64 // bytes of a Want without its pairs and bits, at most
	pairOverhead = 2  // bytes of tag and length before each pair
)

// WantFrom returns the first round of a Want whose last round is until: it goes back 24 h, or as far as a
// Want of 64 KiB allows (rule 7.1).
func (p *Policy) WantFrom(until Round) Round {
	room := MaxWant - wantOverhead
	for _, pair := range p.Pairs {
		room -= len(pair) + pairOverhead
	}
	roundsThatFit := max(1, 8*room/len(p.Pairs))
	earlierRounds := min(roundsThatFit-1, int(maxWantAge/p.Interval))
	span := Round(earlierRounds) * p.roundLength()
	return until - min(until, span) // a clock without a battery starts at round 0
}

// NewWantByCertificates returns the request for the certificates that this node lacks in some rounds, the
// last included. certified yields the round and the ascending pairs of each certificate that it has.
func (p *Policy) NewWantByCertificates(
	from, until Round, certified iter.Seq2[Round, []price.Pair],
) ([]byte, error) {
	interval := p.roundLength()
	rounds := int((until-from)/interval + 1)
	// Rule 7.1: a bit for each round and pair, number (round - from) / interval x pairs + pair, the lowest
	// bit of a byte first: 1 if the asker has a certificate.
	bits := make([]byte, (rounds*len(p.Pairs)+7)/8)
	for round, pairs := range certified {
		if round < from || round > until || (round-from)%interval != 0 {
			continue
		}
		first := int((round-from)/interval) * len(p.Pairs)
		for i := range shared(p.Pairs, pairs) {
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

// NewWant is a slower NewWantByCertificates. have reports whether the node has a certificate for a round and
// pair. It is called with ascending rounds.
func (p *Policy) NewWant(from, until Round, have func(Round, price.Pair) bool) ([]byte, error) {
	certified := func(yield func(Round, []price.Pair) bool) {
		for round := from; round <= until; round += p.roundLength() {
			lacking := func(pair price.Pair) bool { return !have(round, pair) }
			if !yield(round, slices.DeleteFunc(slices.Clone(p.Pairs), lacking)) {
				return
			}
		}
	}
	return p.NewWantByCertificates(from, until, certified)
}

// Want is a peer's request for the certificates that it lacks.
type Want struct {
	Interval    time.Duration // of the asker's rounds: with another interval Found is empty (rule 7.1).
	From, Until Round         // the first and the last round
	message     *wire.Want
}

// ReadWant reads a peer's request. Errors wrap ErrRejected or ErrIgnored.
func ReadWant(data []byte) (*Want, error) {
	m := new(wire.Want)
	if err := Decode(data, m, MaxWant); err != nil {
		return nil, err
	}
	pairs := m.GetPairs()
	if !hasValidRounds(m) || len(pairs) == 0 || !strictlyAscending(pairs) {
		return nil, rejected("form of a request for certificates")
	}
	// The asker must send a bit for each round and pair. That bounds the work of answering.
	rounds := (m.GetUntil()-m.GetFrom())/m.GetInterval() + 1
	if rounds*uint64(len(pairs)) > 8*uint64(len(m.GetHave())) {
		return nil, rejected("length of a request for certificates")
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
	if interval == 0 || interval > maxRound {
		return false
	}
	if m.GetFrom() > m.GetUntil() || m.GetUntil() > maxRound {
		return false
	}
	// Rule 7.1: the first and the last round, both multiples of the interval.
	return m.GetFrom()%interval == 0 && m.GetUntil()%interval == 0
}

// LacksAny reports whether the asker wants a certificate for a round and one of some ascending pairs.
func (w *Want) LacksAny(r Round, pairs []price.Pair) bool {
	interval := Round(w.message.GetInterval())
	if r < w.From || r > w.Until || r%interval != 0 {
		return false
	}
	asked := w.message.GetPairs()
	first := int((r-w.From)/interval) * len(asked)
	for i := range shared(asked, pairs) {
		bit := first + i
		if w.message.GetHave()[bit/8]&(1<<(bit%8)) == 0 {
			return true
		}
	}
	return false
}

// Lacks is LacksAny for one pair.
func (w *Want) Lacks(r Round, pair price.Pair) bool { return w.LacksAny(r, []price.Pair{pair}) }

// ReceiveCertificate checks a certificate that a peer sent in answer to a Want. It does not change the
// engine. The caller writes the certificate to its journal, which knows the open pairs of past rounds, and
// then calls Certified. Errors wrap ErrRejected or ErrIgnored.
func (e *Engine) ReceiveCertificate(now time.Time, m *wire.Report) (*Certificate, error) {
	if proto.Size(m) > MaxReport {
		return nil, rejected("length of a certificate")
	}
	verified := e.verifiedObservations(m)
	r, err := readReport(e.domain, e.known, m, verified)
	if err != nil {
		return nil, err
	}
	// Rule 7.2: round and attempt exist with this node's interval, and the round has begun.
	_, end, exists := e.policy.Times(r.Attempt)
	if !exists || now.Before(r.Round.Start()) {
		return nil, ignored("certificate of another time")
	}
	// Rule 7.2: quorum attestations are of members; the others are dropped.
	term := e.policy.In(r.Round)
	r.Attestations = slices.DeleteFunc(r.Attestations, func(a Attestation) bool {
		return !term.Has(a.Signer)
	})
	if len(r.Attestations) < term.Quorum {
		return nil, ignored("certificate without a quorum")
	}
	// Rule 7.2: one of its pairs is in GP_PAIRS.
	pairs := among(e.policy.Pairs, r.pairs)
	if len(pairs) == 0 {
		return nil, ignored("certificate of other pairs")
	}
	r.computeAnswers(e.domain, e.known)
	if err := checkPastObservers(r, term); err != nil {
		return nil, err
	}
	// Rule 7.2: every signature, of the observations too. The root does not cover those. A peer could damage
	// one, and other peers would penalize this node for serving it.
	if err := r.verifySignatures(e.domain, verified); err != nil {
		return nil, err
	}
	// Rule 7.3: a fetched certificate counts as signed when it arrives, at the latest when its attempt ended.
	completed := now
	if end.Before(now) {
		completed = end
	}
	return &Certificate{Report: r, Pairs: pairs, Completed: wholeMillis(completed)}, nil
}

// checkPastObservers checks of a fetched certificate that its observers are members, and at least quorum of
// them have each pair (rule 7.2). The quorum has checked the rest, by settings that may have changed since.
func checkPastObservers(r *Report, term roster.Term) error {
	// The root does not cover the observers' names, so any peer could sign an observation with its own key.
	for _, o := range r.Observations {
		if !term.Has(o.Observer) {
			return ignored("report with the observation of a non-member")
		}
	}
	for i := range r.Answers {
		if r.Answers[i].Observers < term.Quorum {
			return ignored("report with a pair that too few support")
		}
	}
	return nil
}

// Certified tells the engine of a certificate from the journal or from a peer. The node then stops working on
// its pairs in that round. A certificate that the engine knows already changes nothing.
func (e *Engine) Certified(c *Certificate) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ledger.close(c)
}

// Forget undoes Certified for a certificate that lacks its quorum by a new roster. If its round still runs,
// the next attempt works on its pairs again.
func (e *Engine) Forget(c *Certificate) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ledger.reopen(c)
}
