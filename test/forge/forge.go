// Package forge builds signed protocol messages with arbitrary content, for tests. It can produce anything
// that an attacker with the same keys could.
package forge

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

// Forger builds messages for one network.
type Forger struct {
	t      testing.TB
	domain signing.Domain
}

// New returns a Forger for a network. Its methods fail the test on any error.
func New(t testing.TB, network string) Forger { return Forger{t, signing.NewDomain(network)} }

// Keys returns n deterministic keys, sorted by address.
func Keys(t testing.TB, n int) []signing.Key {
	t.Helper()
	keys := make([]signing.Key, n)
	for i := range keys {
		var err error
		if keys[i], err = signing.ParseKey(fmt.Sprintf("%064x", 0x2000+i)); err != nil {
			t.Fatal(err)
		}
	}
	slices.SortFunc(keys, func(a, b signing.Key) int { return a.Address().Compare(b.Address()) })
	return keys
}

// Addresses returns the addresses of keys.
func Addresses(keys []signing.Key) []signing.Address {
	addresses := make([]signing.Address, len(keys))
	for i, k := range keys {
		addresses[i] = k.Address()
	}
	return addresses
}

// Observation returns a signed observation. prices is in the wire format, such as "ETH-USD 3280.25\n".
func (f Forger) Observation(key signing.Key, a consensus.Attempt, at time.Time, prices string) *wire.Observation {
	f.t.Helper()
	self := key.Address()
	m := &wire.Observation{
		Observer:   self[:],
		Round:      uint64(a.Round),
		Attempt:    a.Number,
		ObservedAt: uint64(at.UnixMilli()),
		Prices:     prices,
	}
	m.Signature = f.sign(key, f.domain.Digest(
		"Observation(uint64 round,uint64 attempt,uint64 observedAt,string prices)",
		signing.UintWord(m.GetRound()), signing.UintWord(m.GetAttempt()), signing.UintWord(m.GetObservedAt()),
		signing.StringWord(prices)))
	return m
}

// Report returns a report with an attestation from each signer. The first signer is the proposer.
// Observations and attestations are sorted by address.
func (f Forger) Report(pairs []string, observations []*wire.Observation, signers ...signing.Key) *wire.Report {
	f.t.Helper()
	proposer := signers[0].Address()
	m := &wire.Report{Pairs: pairs, Proposer: proposer[:], Observations: slices.Clone(observations)}
	slices.SortFunc(m.Observations, func(a, b *wire.Observation) int {
		return bytes.Compare(a.GetObserver(), b.GetObserver())
	})
	root := f.Root(m)
	for _, key := range signers {
		a := f.Attestation(key, root)
		a.Root = nil
		m.Attestations = append(m.Attestations, a)
	}
	slices.SortFunc(m.Attestations, func(a, b *wire.Attestation) int {
		return bytes.Compare(a.GetSigner(), b.GetSigner())
	})
	return m
}

// Root returns the Merkle root that a report's signers attest to.
func (f Forger) Root(m *wire.Report) signing.Digest {
	f.t.Helper()
	r, err := consensus.ReadCertificate(f.domain, f.Encode(m))
	if err != nil {
		f.t.Fatal(err)
	}
	return r.Root
}

// Attestation returns a standalone attestation, which includes the root, unlike one embedded in a report.
func (f Forger) Attestation(key signing.Key, root signing.Digest) *wire.Attestation {
	f.t.Helper()
	self := key.Address()
	signature := f.sign(key, consensus.PricesDigest(f.domain, root))
	return &wire.Attestation{Signer: self[:], Signature: signature, Root: root[:]}
}

// Heartbeat returns an encoded status heartbeat with the given clock and status.
func (f Forger) Heartbeat(key signing.Key, clock time.Time, status *wire.Status) []byte {
	f.t.Helper()
	data, err := consensus.NewHeartbeat(f.domain, key, clock, status)
	if err != nil {
		f.t.Fatal(err)
	}
	return data
}

// Encode returns the protobuf encoding of a message.
func (f Forger) Encode(m proto.Message) []byte {
	f.t.Helper()
	data, err := proto.Marshal(m)
	if err != nil {
		f.t.Fatal(err)
	}
	return data
}

func (f Forger) sign(key signing.Key, d signing.Digest) []byte {
	f.t.Helper()
	signature, err := key.Sign(d)
	if err != nil {
		f.t.Fatal(err)
	}
	return signature[:]
}
