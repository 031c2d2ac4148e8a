package consensus_test

import (
	"errors"
	"testing"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

// slowKey calls meanwhile during its next signature. If the engine held its lock, that would deadlock.
type slowKey struct {
	signing.Key
	meanwhile func() error
}

func (k *slowKey) PublicKey() []byte {
	secret := k.Secret()
	return crypto.CompressPubkey(&crypto.ToECDSAUnsafe(secret[:]).PublicKey)
}

func (k *slowKey) Sign(d signing.Digest) (signing.Signature, error) {
	if meanwhile := k.meanwhile; meanwhile != nil {
		k.meanwhile = nil
		if err := meanwhile(); err != nil {
			return signing.Signature{}, err
		}
	}
	return k.Key.Sign(d)
}

func (g *group) slowEngine(i int) (*consensus.Engine, *slowKey) {
	slow := &slowKey{Key: g.keys[i]}
	key, err := signing.RemoteKey(slow)
	g.must(err)
	return consensus.NewEngine(g.policy, key), slow
}

func TestEngineReceivesMessagesWhileSigning(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		self, proposer int // member 0 has the first turn
		err            error
	}{
		"a proposal":         {self: 0, proposer: 1},
		"a co-signature":     {self: 1, proposer: 0},
		"a failed proposal":  {self: 0, proposer: 1, err: errors.New("timeout")},
		"a failed signature": {self: 1, proposer: 0, err: errors.New("timeout")},
	} {
		g := newGroup(t, 4, 3)
		e, slow := g.slowEngine(c.self)
		g.observe(e, start(), c.proposer, 2, 3)
		report := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2, 3), g.keys[c.proposer])
		g.must(e.ReceiveReport(start(), g.Encode(report)))
		slow.meanwhile = func() error {
			for _, a := range []*wire.Attestation{g.Attestation(g.keys[2], g.Root(report)), g.Attestation(g.keys[3], g.Root(report))} {
				g.must(e.ReceiveAttestation(start(), g.Encode(a)))
			}
			return c.err
		}
		s, err := e.Step(start(), true)
		if !errors.Is(err, c.err) || len(s.Reports)+len(s.Attestations) != 0 {
			t.Errorf("%s: %d reports, %d attestations, %v; want none, %v", name, len(s.Reports), len(s.Attestations), err, c.err)
		}
		if len(s.Certificates) != 1 || len(s.Certificates[0].Attestations) != 3 {
			t.Errorf("%s: got %v, want the other three members' certificate", name, s.Certificates)
		}
	}
}

// A node with the same key, or this node before a restart, may have proposed already.
func TestNoSecondProposalIfOwnReportArrivesWhileSigning(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e, slow := g.slowEngine(0)
	g.observe(e, start(), 1, 2, 3)
	slow.meanwhile = func() error {
		return e.ReceiveReport(start(), g.Encode(g.Report([]string{"ETH-USD"}, g.observations(0, 1, 2), g.keys[0])))
	}
	if s := step(t, e, start()); len(s.Reports) != 0 || len(e.Attempts()[0].Proposals) != 1 {
		t.Errorf("%d new reports and %d proposals, want only the earlier one", len(s.Reports), len(e.Attempts()[0].Proposals))
	}
}

func TestFailedProposalIsRetried(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e, slow := g.slowEngine(0)
	g.observe(e, start(), 1, 2, 3)
	slow.meanwhile = func() error { return errors.New("timeout") }
	failed, err := e.Step(start(), true)
	if err == nil || !failed.Next.Equal(start().Add(stage)) {
		t.Fatalf("got %v and a retry at %v, want an error and a retry after one stage", err, failed.Next)
	}
	if s := step(t, e, failed.Next); len(s.Reports) != 1 {
		t.Errorf("%d reports, want 1", len(s.Reports))
	}
}
