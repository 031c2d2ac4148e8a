package consensus_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/signer/core/apitypes"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/forge"
)

// vectors is a complete round that independent implementations have computed too.
type vectors struct {
	Network      string
	Round        consensus.Round
	Attempt      uint64
	Pairs        []string
	Proposer     signing.Address
	ObservedAt   int64
	Root         signing.Digest
	Inputs       signing.Digest
	Digest       signing.Digest // the signed digest
	Rows         []json.RawMessage
	Observations []struct {
		Observer   signing.Address
		ObservedAt int64
		Prices     string
		Digest     signing.Digest
		Signature  signing.Signature
	}
}

func readVectors(t testing.TB) vectors {
	t.Helper()
	b, err := os.ReadFile("testdata/vectors.json")
	if err != nil {
		t.Fatal(err)
	}
	var v vectors
	if err := json.Unmarshal(b, &v); err != nil {
		t.Fatal(err)
	}
	return v
}

func (v *vectors) rows(t testing.TB) []consensus.Row {
	t.Helper()
	rows := make([]consensus.Row, len(v.Rows))
	for i, b := range v.Rows {
		if err := json.Unmarshal(b, &rows[i]); err != nil {
			t.Fatal(err)
		}
	}
	return rows
}

// report returns the vectors' report with the attestations of its rows.
func (v *vectors) report(t testing.TB) *wire.Report {
	t.Helper()
	r := &wire.Report{Pairs: v.Pairs, Proposer: v.Proposer[:]}
	for _, o := range v.Observations {
		r.Observations = append(r.Observations, &wire.Observation{
			Observer: o.Observer[:], Round: uint64(v.Round), Attempt: v.Attempt, ObservedAt: uint64(o.ObservedAt),
			Prices: o.Prices, Signature: o.Signature[:],
		})
	}
	for _, a := range v.rows(t)[0].SignData {
		r.Attestations = append(r.Attestations, &wire.Attestation{Signer: a.Signer[:], Signature: a.Signature[:]})
	}
	return r
}

func (v *vectors) policy() consensus.Policy {
	p := consensus.Policy{
		Network: v.Network, Interval: 10 * time.Minute, Quorum: 3, MaxDeviation: 10_000, ClockSkew: 5 * time.Second,
	}
	for _, pair := range v.Pairs {
		p.Pairs = append(p.Pairs, price.Pair(pair))
	}
	for _, o := range v.Observations {
		p.Roster = append(p.Roster, o.Observer)
	}
	return p
}

// The test recomputes the round from its observations alone.
func TestRoundMatchesTestVectors(t *testing.T) {
	t.Parallel()
	v := readVectors(t)
	at := time.UnixMilli(v.ObservedAt)
	e := consensus.NewEngine(v.policy(), forge.Keys(t, 1)[0])
	f := forge.New(t, v.Network)
	for i, o := range v.report(t).GetObservations() {
		want := v.Observations[i]
		err := errors.Join(e.ReceiveObservation(at, f.Encode(o)), signing.Verify(want.Digest, want.Observer, want.Signature))
		if err != nil {
			t.Errorf("observation of %s: %v, want it accepted with the vector's digest", want.Observer, err)
		}
	}
	c, err := e.ReceiveCertificate(at, v.report(t))
	if err != nil {
		t.Fatal(err)
	}
	if c.Root != v.Root || c.Row(v.Network, "XRP-USD").Proof[0] != v.Inputs || c.ObservedAt.UnixMilli() != v.ObservedAt ||
		consensus.PricesDigest(signing.NewDomain(v.Network), c.Root) != v.Digest {
		t.Errorf("got root %s at %d ms, want %s at %d ms with the vector's inputs and digest",
			c.Root, c.ObservedAt.UnixMilli(), v.Root, v.ObservedAt)
	}
	verifier := consensus.NewVerifier(func(signing.Address) bool { return true }, 3)
	for i, want := range v.rows(t) {
		got := c.Row(v.Network, want.Pair)
		got.LastSignedTime, got.CreatedTime = want.LastSignedTime, want.CreatedTime // these depend on the node
		if !reflect.DeepEqual(got, want) {
			t.Errorf("row %+v, want %+v", got, want)
		}
		b, err := json.Marshal(got)
		var wantJSON, gotJSON map[string]any
		if err != nil || json.Unmarshal(b, &gotJSON) != nil || json.Unmarshal(v.Rows[i], &wantJSON) != nil ||
			!reflect.DeepEqual(gotJSON, wantJSON) {
			t.Errorf("JSON %s, want %s", b, v.Rows[i])
		}
		if err := verifier.Verify(&got); err != nil || got.Root() != v.Root || got.Round() != v.Round {
			t.Errorf("%s: Verify = %v, root %s, round %d; want nil, %s, %d",
				got.Pair, err, got.Root(), got.Round(), v.Root, v.Round)
		}
	}
}

// The vectors don't include a heartbeat, so its digest is compared with go-ethereum's EIP-712 implementation.
func TestHeartbeatDigestMatchesEIP712(t *testing.T) {
	t.Parallel()
	key := forge.Keys(t, 1)[0]
	m := decode(t, forge.New(t, "sim").Heartbeat(key, start(), &wire.Status{Version: "2.0.0"}), new(wire.Heartbeat))
	digest, _, err := apitypes.TypedDataAndHash(apitypes.TypedData{
		Types: apitypes.Types{
			"EIP712Domain": {{Name: "name", Type: "string"}, {Name: "version", Type: "string"}, {Name: "salt", Type: "bytes32"}},
			"Heartbeat":    {{Name: "clock", Type: "uint64"}, {Name: "status", Type: "bytes"}},
		},
		PrimaryType: "Heartbeat",
		Domain: apitypes.TypedDataDomain{
			Name: global.Name, Version: global.Version, Salt: crypto.Keccak256Hash([]byte("sim")).Hex(),
		},
		Message: apitypes.TypedDataMessage{"clock": strconv.FormatUint(m.GetClock(), 10), "status": m.GetStatus()},
	})
	if err == nil {
		err = signing.Verify(signing.Digest(digest), key.Address(), signing.Signature(m.GetSignature()))
	}
	if err != nil {
		t.Errorf("verifying against go-ethereum's digest: %v, want nil", err)
	}
}

// The test changes each byte of a row and of each message type. Either the result is rejected, or its signed fields
// are unchanged.
func TestTamperingWithAnyByteIsDetected(t *testing.T) {
	t.Parallel()
	v := readVectors(t)
	at := time.UnixMilli(v.ObservedAt)
	var compact bytes.Buffer
	if err := json.Compact(&compact, v.Rows[4]); err != nil {
		t.Fatal(err)
	}
	good, rejected := v.rows(t)[4], 0
	verifier := consensus.NewVerifier(func(signing.Address) bool { return true }, 3)
	for i, old := range compact.Bytes() {
		for _, b := range []byte(`0159afF",-: `) {
			changed := bytes.Clone(compact.Bytes())
			changed[i] = b
			var r consensus.Row
			if b == old || json.Unmarshal(changed, &r) != nil || verifier.Verify(&r) != nil {
				rejected++
				continue
			}
			r.Lowest, r.Highest, r.Observers = good.Lowest, good.Highest, good.Observers // these and the two times aren't signed
			r.LastSignedTime, r.CreatedTime = good.LastSignedTime, good.CreatedTime
			if !reflect.DeepEqual(r, good) {
				t.Errorf("byte %d changed to %q: verified as %+v, want it rejected or %+v", i, b, r, good)
			}
		}
	}
	if rejected < 10*compact.Len() {
		t.Errorf("rejected %d of %d changed rows, want at least %d", rejected, 12*compact.Len(), 10*compact.Len())
	}

	f, report := forge.New(t, v.Network), v.report(t)
	e := consensus.NewEngine(v.policy(), forge.Keys(t, 1)[0])
	report.Attestations = report.GetAttestations()[2:] // the proposer's
	root := v.Root
	attestation := &wire.Attestation{
		Signer: v.Observations[0].Observer[:], Signature: v.rows(t)[0].SignData[0].Signature[:], Root: root[:],
	}
	for _, m := range []struct {
		name    string
		data    []byte
		receive func(time.Time, []byte) error
	}{
		{"observation", f.Encode(report.GetObservations()[0]), e.ReceiveObservation},
		{"report", f.Encode(report), e.ReceiveReport},
		{"attestation", f.Encode(attestation), e.ReceiveAttestation},
	} {
		for i := range m.data {
			changed := bytes.Clone(m.data)
			changed[i] ^= 1 << (i % 8)
			if m.receive(at, changed) == nil {
				t.Errorf("%s was accepted although byte %d was changed", m.name, i)
			}
		}
		if err := m.receive(at, m.data); err != nil {
			t.Errorf("unchanged %s: %v, want it accepted", m.name, err)
		}
	}
}
