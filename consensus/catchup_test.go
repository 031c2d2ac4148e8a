package consensus_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/test/forge"
)

// A 41st member joins, which changes who observes. A node with the new roster must still accept earlier certificates.
func TestOldCertificatesAreAcceptedAfterRosterGrows(t *testing.T) {
	t.Parallel()
	const rounds, quorum = 60, 21
	keys := forge.Keys(t, 41)
	f := forge.New(t, "sim")
	old := append(append([]signing.Key{}, keys[:17]...), keys[18:]...)
	policy := consensus.Policy{
		Network: "sim", Pairs: newGroup(t, 4, 3).policy.Pairs, Roster: forge.Addresses(old),
		Interval: 10 * time.Minute, Quorum: quorum, MaxDeviation: 10_000, ClockSkew: skew,
	}
	grown := policy
	grown.Roster = forge.Addresses(keys)
	byAddress := map[signing.Address]signing.Key{}
	for _, k := range keys {
		byAddress[k.Address()] = k
	}
	before, after := 0, 0
	for i := range rounds {
		a := consensus.Attempt{Round: round - consensus.Round(i*600)}
		var list []*wire.Observation
		var signers []signing.Key
		for _, o := range policy.Observers(a) {
			list = append(list, f.Observation(byAddress[o], a, a.Round.Start(), basePrices))
			if len(signers) < quorum {
				signers = append(signers, byAddress[o])
			}
		}
		m := f.Report([]string{"BTC-USD", "ETH-USD"}, list, signers...)
		if _, err := consensus.NewEngine(policy, old[0]).ReceiveCertificate(start(), m); err == nil {
			before++
		}
		if _, err := consensus.NewEngine(grown, keys[17]).ReceiveCertificate(start(), m); err == nil {
			after++
		}
	}
	if before != rounds || after != rounds {
		t.Errorf("of %d certificates, the old roster accepted %d and the larger roster %d, want all",
			rounds, before, after)
	}
}

func TestWantWithDuplicatePairIsRejected(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	data := g.Encode(&wire.Want{
		Interval: 60,
		From:     uint64(round),
		Until:    uint64(round),
		Pairs:    []string{"BTC-USD", "BTC-USD"},
		Have:     []byte{0},
	})
	if _, err := consensus.ReadWant(data); err == nil {
		t.Error("ReadWant accepted a Want that lists BTC-USD twice, want an error")
	}
}

// A fast clock must not date a certificate in the future, because its prices would be held back until then.
func TestFetchedCertificateDateIsCappedByItsAttempt(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, 3)
	for _, c := range []struct {
		attempt     uint64
		clock, want time.Duration // after the start of the round
	}{
		{0, 10 * time.Second, 10 * time.Second},
		{0, 31 * time.Second, 31 * time.Second},
		{0, 9 * time.Hour, 30*time.Second + 2*skew},
		{1, 31 * time.Second, 31 * time.Second},
		{1, 9 * time.Hour, time.Minute + 2*skew},
	} {
		var list []*wire.Observation
		for _, key := range g.keys {
			list = append(list, g.Observation(key, consensus.Attempt{Round: round, Number: c.attempt}, start(), basePrices))
		}
		report := g.Report([]string{"ETH-USD"}, list, g.keys...)
		got, err := g.engine(0).ReceiveCertificate(start().Add(c.clock), report)
		g.must(err)
		if date := got.Completed.Sub(start()); date != c.want {
			t.Errorf("attempt %d, fetched after %v: dated %v, want %v", c.attempt, c.clock, date, c.want)
		}
	}
}

// A price is due GP_SETTLEPERIOD after its last signature. A busy node co-signs after the attempt has ended,
// and its clock may be behind, so a node that fetches the certificate must allow for both.
func TestFetchedCertificateIsNotDatedBeforeItsLastSignature(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	lastMoment := start().Add(consensus.AttemptLength + skew - time.Millisecond) // by the busy node's clock
	busy := g.engine(1)
	busy.SetLoad(consensus.Load{Busy: true})
	g.observe(busy, start(), 0, 2)
	report := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2), g.keys[0])
	g.must(busy.ReceiveReport(lastMoment, g.Encode(report)))
	g.must(busy.ReceiveAttestation(lastMoment, g.Encode(g.Attestation(g.keys[2], g.Root(report)))))
	certificates := step(t, busy, lastMoment).Certificates
	if len(certificates) != 1 {
		t.Fatalf("got %d certificates, want 1", len(certificates))
	}
	data, err := certificates[0].Encode()
	g.must(err)

	for _, ahead := range []time.Duration{-skew, 0, skew} { // offset of the fetching node's clock
		signed := lastMoment.Add(ahead)
		fetched, err := g.engine(3).ReceiveCertificate(signed.Add(time.Second), decode(t, data, new(wire.Report)))
		g.must(err)
		if early := signed.Sub(fetched.Completed); early > 0 {
			t.Errorf("clock %v ahead: the certificate is dated %v before its last signature", ahead, early)
		}
	}
}

// The quorum checked the prices against the GP_MAXDEVIATION in effect at the time.
func TestCertificateIsAcceptedAfterMaxDeviationShrinks(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, 3)
	list := append(g.observations(0, 1), g.observation(2, "ETH-USD 3020\n"))
	g.policy.MaxDeviation = 1_000
	report := g.Report([]string{"ETH-USD"}, list, g.keys...)
	if _, err := g.engine(0).ReceiveCertificate(start(), report); err != nil {
		t.Errorf("ReceiveCertificate = %v, want the certificate accepted", err)
	}
}

// The root covers neither the observer nor the signature of an observation, so a single peer can replace both.
func TestCertificateWithPlantedObservationIsNotAccepted(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	g.removeMember(3)
	damaged := g.observation(2, basePrices)
	damaged.Signature[9] ^= 1
	for name, c := range map[string]struct {
		third *wire.Observation
		want  string
	}{
		"original observation":   {g.observation(2, basePrices), "accepted"},
		"invalid signature":      {damaged, "rejected"},
		"non-member as observer": {g.observation(3, basePrices), "ignored"},
	} {
		m := g.Report([]string{"ETH-USD"}, g.observations(0, 1, 2), g.keys[:3]...)
		root := g.Root(m)
		m.Observations = append(g.observations(0, 1), c.third)
		slices.SortFunc(m.GetObservations(), func(a, b *wire.Observation) int {
			return bytes.Compare(a.GetObserver(), b.GetObserver())
		})
		if g.Root(m) != root {
			t.Fatalf("%s: root = %s, want it unchanged at %s", name, g.Root(m), root)
		}
		if _, err := g.engine(0).ReceiveCertificate(start(), m); verdict(err) != c.want {
			t.Errorf("%s: ReceiveCertificate = %v, want %s", name, err, c.want)
		}
	}
}

// A member must not be able to reach the quorum by repeating its own attestation.
func TestCertificateWithRepeatedAttestationIsRejected(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	m := g.Report([]string{"ETH-USD"}, g.observations(0, 1, 2), g.keys[0])
	m.Attestations = slices.Repeat(m.GetAttestations(), 3)
	if _, err := g.engine(1).ReceiveCertificate(start(), m); verdict(err) != "rejected" {
		t.Errorf("certificate was %s, want rejected", verdict(err))
	}
}

// The signers checked the round and attempt against the interval in effect at the time. This node's is one minute.
func TestCertificateOfAnotherIntervalNeedsOnlyAQuorum(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	for _, c := range []struct {
		attempt consensus.Attempt
		signers int
		want    string
	}{
		{consensus.Attempt{Round: round + 7}, 3, "accepted"},
		{consensus.Attempt{Round: round + 7}, 2, "ignored"},
		{consensus.Attempt{Round: round, Number: 2879}, 3, "accepted"}, // the last one of a 24-hour round
		{consensus.Attempt{Round: round, Number: 2880}, 3, "ignored"},
	} {
		var list []*wire.Observation
		for _, key := range g.keys {
			list = append(list, g.Observation(key, c.attempt, start(), basePrices))
		}
		report := g.Report([]string{"ETH-USD"}, list, g.keys[:c.signers]...)
		got, err := g.engine(0).ReceiveCertificate(start().Add(48*time.Hour), report)
		if verdict(err) != c.want {
			t.Errorf("%+v with %d signers: got %s, want %s", c.attempt, c.signers, verdict(err), c.want)
		}
		want := c.attempt.Round.Start().Add(time.Duration(c.attempt.Number+2)*consensus.AttemptLength + 2*skew)
		if err == nil && !got.Completed.Equal(want) {
			t.Errorf("%+v: got signing time %v, want %v", c.attempt, got.Completed, want)
		}
	}
}

func TestWantIntervalIsAtMostADay(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	for interval, want := range map[uint64]string{0: "rejected", 86_400: "accepted", 86_401: "rejected", 1 << 40: "rejected"} {
		data := g.Encode(&wire.Want{Interval: interval, Pairs: []string{"BTC-USD"}, Have: []byte{0}})
		if _, err := consensus.ReadWant(data); verdict(err) != want {
			t.Errorf("interval %d s: got %s, want %s", interval, verdict(err), want)
		}
	}
}
