// Package storetest provides a conformance suite for store.Prices, and generates certificates for tests.
package storetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// Network is a simulated network whose members sign certificates.
type Network struct {
	consensus.Policy
	Online int // how many members take part in a round; a quorum by default
	keys   []signing.Key
}

// NewNetwork returns a network of n members with random keys, one-second rounds and one pair.
func NewNetwork(t testing.TB, name string, n, quorum int) *Network {
	t.Helper()
	return newNetwork(t, name, n, quorum, func(int) (signing.Key, error) { return signing.GenerateKey() })
}

// FixedNetwork is like NewNetwork but uses fixed keys, so its certificates are deterministic.
func FixedNetwork(t testing.TB, name string, n, quorum int) *Network {
	t.Helper()
	return newNetwork(t, name, n, quorum, func(member int) (signing.Key, error) {
		return signing.ParseKey(fmt.Sprintf("%064x", member+1))
	})
}

func newNetwork(t testing.TB, name string, n, quorum int, keyOf func(int) (signing.Key, error)) *Network {
	t.Helper()
	w := &Network{Policy: consensus.Policy{
		Network: name, Pairs: []price.Pair{"ETH-USD"}, Interval: time.Second, Quorum: quorum,
		MaxDeviation: 10_000, ClockSkew: time.Second,
	}}
	for member := range n {
		key, err := keyOf(member)
		if err != nil {
			t.Fatal(err)
		}
		w.keys = append(w.keys, key)
		w.Roster = append(w.Roster, key.Address())
	}
	slices.SortFunc(w.Roster, signing.Address.Compare)
	return w
}

// Term returns the network's roster and quorum.
func (w *Network) Term() store.Term { return store.Term{Roster: w.Roster, Quorum: w.Quorum} }

// Pairs returns n synthetic pairs in ascending order.
func Pairs(n int) []price.Pair {
	pairs := make([]price.Pair, n)
	for i := range pairs {
		pairs[i] = price.Pair(fmt.Sprintf("COIN%04d-USD", i))
	}
	return pairs
}

// Certify returns a certificate for a round, with prices starting at base. pairs defaults to the network's
// pairs. Only the first members take part (see Online).
func (w *Network) Certify(t testing.TB, round consensus.Round, base int, pairs ...price.Pair) *consensus.Certificate {
	t.Helper()
	if len(pairs) == 0 {
		pairs = w.Pairs
	}
	return w.certify(t, round, pairs, func(member, pair int) string { return fmt.Sprintf("%d.%02d", base+pair, member) })
}

// CertifyPrice returns a certificate for a single price.
func (w *Network) CertifyPrice(
	t testing.TB, round consensus.Round, pair price.Pair, p price.Price,
) *consensus.Certificate {
	t.Helper()
	return w.certify(t, round, []price.Pair{pair}, func(int, int) string { return p.String() })
}

func (w *Network) certify(
	t testing.TB, round consensus.Round, pairs []price.Pair, seen func(member, pair int) string,
) *consensus.Certificate {
	t.Helper()
	policy, now := w.Policy, round.Start()
	policy.Pairs = pairs
	online := max(w.Online, policy.Quorum)
	engines, messages := make([]*consensus.Engine, online), make([][]byte, online)
	for i := range engines {
		engines[i] = consensus.NewEngine(policy, w.keys[i])
		quotes := make([]price.Quote, len(pairs))
		for k, pair := range pairs {
			p, err := price.Parse(seen(i, k))
			if err != nil {
				t.Fatal(err)
			}
			quotes[k] = price.Quote{Pair: pair, Price: p, At: now}
		}
		var err error
		if messages[i], err = engines[i].Observe(now, now, policy.AttemptAt(now), quotes); err != nil {
			t.Fatal(err)
		}
	}
	for _, e := range engines {
		for _, m := range messages {
			_ = e.ReceiveObservation(now, m) // an engine ignores its own observation
		}
	}
	for range 60 * len(engines) { // enough steps for every proposer's turn
		for _, e := range engines {
			s, err := e.Step(now, true)
			if err != nil {
				t.Fatal(err)
			}
			if len(s.Certificates) > 0 {
				return s.Certificates[0]
			}
			for _, other := range engines {
				for _, m := range s.Reports {
					_ = other.ReceiveReport(now, m)
				}
				for _, m := range s.Attestations {
					_ = other.ReceiveAttestation(now, m)
				}
			}
		}
		now = now.Add(policy.Interval / 60)
	}
	t.Fatal("the members did not reach a quorum")
	return nil
}

// RaisedAt returns a roster for the network in which the quorum increases by one at round.
func (w *Network) RaisedAt(t testing.TB, round consensus.Round) *roster.Roster {
	t.Helper()
	lines := []string{
		fmt.Sprint("quorum=", w.Quorum),
		fmt.Sprintf("quorum=%d from=%s", w.Quorum+1, round.Start().Format(time.RFC3339)),
	}
	for _, member := range w.Roster {
		lines = append(lines, member.String())
	}
	dated, err := roster.Parse(strings.NewReader(strings.Join(lines, "\n")), 0)
	if err != nil {
		t.Fatal(err)
	}
	return dated
}
