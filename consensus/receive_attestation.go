package consensus

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

// This file has the attestations of other nodes, which may come before their report. It checks them as
// receive.go checks the other messages.

// Of attestations that come before their reports a node holds "the last 4 of each member, 124 in all".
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
		// "if its signature is good it is held for that report [..], but not passed on"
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
	// "and new; the node holds its report, without a quorum"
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
