package consensus

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file writes and reads the message of a report. The message has no answers: each reader computes them.

// Encode returns the report as it travels and as the journal keeps it.
func (r *Report) Encode() ([]byte, error) {
	observations := make([]*wire.Observation, len(r.Observations))
	for i, o := range r.Observations {
		observations[i] = o.message
	}
	attestations := make([]*wire.Attestation, len(r.Attestations))
	for i, a := range r.Attestations {
		attestations[i] = &wire.Attestation{Signer: a.Signer[:], Signature: a.Signature[:]}
	}
	names := make([]string, len(r.Answers))
	for i := range r.Answers {
		names[i] = string(r.Answers[i].Pair)
	}
	return proto.Marshal(&wire.Report{
		Pairs:        names,
		Proposer:     r.Proposer[:],
		Observations: observations,
		Attestations: attestations,
	})
}

// ReadCertificate reads an encoded certificate from a trusted place, such as the journal. It checks the form,
// but no signature. Pairs has all pairs of the report, and Completed is zero. Errors wrap ErrRejected or
// ErrIgnored.
func ReadCertificate(domain signing.Domain, data []byte) (*Certificate, error) {
	m := new(wire.Report)
	if err := Decode(data, m, MaxReport); err != nil {
		return nil, err
	}
	r, err := readReport(domain, knownPairs{}, m, nil)
	if err != nil {
		return nil, err
	}
	r.computeAnswers(domain, knownPairs{})
	return &Certificate{Report: r, Pairs: slices.Clone(r.pairs)}, nil
}

// readReport checks the form of a report, but no signature. The result still lacks what computeAnswers sets.
// Observations that equal those in verified are shared instead of parsed.
func readReport(
	domain signing.Domain, known knownPairs, m *wire.Report, verified map[signing.Address]*Observation,
) (*Report, error) {
	if !isAddress(m.GetProposer()) || len(m.GetPairs()) == 0 || len(m.GetObservations()) == 0 {
		return nil, rejected("form of a report")
	}
	// "at most 31 observations and 31 attestations"
	if len(m.GetObservations()) > MaxSigners || len(m.GetAttestations()) > MaxSigners {
		return nil, rejected("form of a report")
	}
	observations, err := readObservations(domain, known, m.GetObservations(), verified)
	if err != nil {
		return nil, err
	}
	// "its proposer is one of their observers"
	proposer := signing.Address(m.GetProposer())
	if !slices.ContainsFunc(observations, func(o *Observation) bool { return o.Observer == proposer }) {
		return nil, rejected("proposer without an observation")
	}
	attestations, err := readAttestations(m.GetAttestations())
	if err != nil {
		return nil, err
	}
	pairs, err := readPairs(m.GetPairs(), observations)
	if err != nil {
		return nil, err
	}
	return &Report{
		Attempt:      observations[0].Attempt,
		Proposer:     proposer,
		Observations: observations,
		Attestations: attestations,
		pairs:        known.reuse(pairs),
	}, nil
}

func readPairs(names []string, observations []*Observation) ([]price.Pair, error) {
	if !strictlyAscending(names) {
		return nil, rejected("order of a report's pairs")
	}
	pairs := make([]price.Pair, len(names))
	for i, name := range names {
		pairs[i] = price.Pair(name)
	}
	// "each pair is in an observation", so it has the form of a pair too
	observed := make([]bool, len(pairs))
	for _, o := range observations {
		for i := range shared(pairs, o.Pairs) {
			observed[i] = true
		}
		if !slices.Contains(observed, false) {
			return pairs, nil
		}
	}
	return nil, rejected("pair that nobody observed")
}

func readObservations(
	domain signing.Domain, known knownPairs, list []*wire.Observation, verified map[signing.Address]*Observation,
) ([]*Observation, error) {
	observations := make([]*Observation, len(list))
	for i, m := range list {
		o, err := shareOrReadObservation(domain, known, m, verified)
		if err != nil {
			return nil, err
		}
		observations[i] = o
		// "a report's observations have one round and attempt"
		if o.Attempt != observations[0].Attempt {
			return nil, rejected("report of several attempts")
		}
		// "observations by observer [..]; each once"
		if i > 0 && observations[i-1].Observer.Compare(o.Observer) >= 0 {
			return nil, rejected("order of a report's observations")
		}
	}
	return observations, nil
}

func shareOrReadObservation(
	domain signing.Domain, known knownPairs, m *wire.Observation, verified map[signing.Address]*Observation,
) (*Observation, error) {
	if isAddress(m.GetObserver()) {
		held := verified[signing.Address(m.GetObserver())]
		if held != nil && proto.Equal(held.message, m) {
			return held, nil
		}
	}
	return readObservation(domain, known, m)
}

func readAttestations(list []*wire.Attestation) ([]Attestation, error) {
	var attestations []Attestation
	for i, m := range list {
		// "`root` is only there if an attestation travels alone"
		if !isAddress(m.GetSigner()) || !isSignature(m.GetSignature()) || len(m.GetRoot()) != 0 {
			return nil, rejected("form of a report's attestation")
		}
		a := Attestation{signing.Address(m.GetSigner()), signing.Signature(m.GetSignature())}
		// "attestations by signer; each once"
		if i > 0 && attestations[i-1].Signer.Compare(a.Signer) >= 0 {
			return nil, rejected("order of a report's attestations")
		}
		attestations = append(attestations, a)
	}
	return attestations, nil
}

// verifySignatures checks "every signature, unless the same bytes were verified for the same signer and
// digest before". verified is the map that readReport was given.
func (r *Report) verifySignatures(domain signing.Domain, verified map[signing.Address]*Observation) error {
	for _, o := range r.Observations {
		if o == verified[o.Observer] {
			continue
		}
		if err := o.verifySignature(); err != nil {
			return err
		}
	}
	digest := PricesDigest(domain, r.Root)
	for _, a := range r.Attestations {
		if signing.Verify(digest, a.Signer, a.Signature) != nil {
			return rejected("signature of a report")
		}
	}
	return nil
}
