package history_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

const (
	interval = 30 * time.Second
	eth      = price.Pair("ETH-USD")
	btc      = price.Pair("BTC-USD")
)

// first is the tests' first round. Later rounds follow at every interval.
const first = consensus.Round(1_800_000_000)

func at(r consensus.Round, after time.Duration) time.Time { return r.Start().Add(after) }

// network runs several engines that call each other directly. The history under test gets the first node's view.
type network struct {
	policy  consensus.Policy
	nodes   []signing.Address
	keys    []signing.Key
	engines []*consensus.Engine
	passive int // how many nodes, counted from the end, neither propose nor sign
}

// newNetwork returns a network of four nodes, three of whom must sign.
func newNetwork(tb testing.TB, pairs ...price.Pair) *network {
	tb.Helper()
	keys := make([]signing.Key, 4)
	for i := range keys {
		secret := fmt.Sprintf("%064x", i+1)
		key, err := signing.ParseKey(secret)
		if err != nil {
			tb.Fatal(err)
		}
		keys[i] = key
	}
	slices.SortFunc(keys, func(a, b signing.Key) int { return a.Address().Compare(b.Address()) })
	n := &network{policy: consensus.Policy{
		Network: "test", Pairs: pairs, Interval: interval, Quorum: 3, MaxDeviation: 10_000, ClockSkew: 5 * time.Second,
	}}
	for _, key := range keys {
		n.nodes = append(n.nodes, key.Address())
	}
	n.policy.Roster, n.keys = n.nodes, keys
	n.restart()
	return n
}

// restart replaces the engines with fresh ones.
func (n *network) restart() {
	n.engines = nil
	for _, key := range n.keys {
		n.engines = append(n.engines, consensus.NewEngine(n.policy, key))
	}
}

func (n *network) history() *history.History { return history.New(n.policy, n.nodes[0], 0) }

// quotes parses a price for each pair.
func quotes(tb testing.TB, prices map[price.Pair]string) (list []price.Quote) {
	tb.Helper()
	for pair, text := range prices {
		p, err := price.Parse(text)
		if err != nil {
			tb.Fatal(err)
		}
		list = append(list, price.Quote{Pair: pair, Price: p})
	}
	return list
}

// run runs a round with one attempt, in which node i observes seen[i], or nothing if that is nil. It returns the
// first node's view of the attempt just before it ends, and that node's certificates.
func (n *network) run(tb testing.TB, r consensus.Round, seen ...map[price.Pair]string) (
	consensus.AttemptState, []*consensus.Certificate,
) {
	tb.Helper()
	now := at(r, 200*time.Millisecond)
	for i, prices := range seen {
		if prices == nil {
			continue
		}
		data, err := n.engines[i].Observe(now, now, consensus.Attempt{Round: r}, quotes(tb, prices))
		if err != nil {
			tb.Fatal(err)
		}
		n.send(tb, i, data, func(e *consensus.Engine) error { return e.ReceiveObservation(now, data) })
	}
	var certificates []*consensus.Certificate
	for ; now.Before(at(r, interval)); now = now.Add(250 * time.Millisecond) {
		for i, e := range n.engines[:len(n.engines)-n.passive] {
			step, err := e.Step(now, true)
			if err != nil {
				tb.Fatal(err)
			}
			for _, data := range step.Reports {
				n.send(tb, i, data, func(e *consensus.Engine) error { return e.ReceiveReport(now, data) })
			}
			for _, data := range step.Attestations {
				n.send(tb, i, data, func(e *consensus.Engine) error { return e.ReceiveAttestation(now, data) })
			}
			if i == 0 {
				certificates = append(certificates, step.Certificates...)
			}
		}
	}
	for _, state := range n.engines[0].Attempts() {
		if state.Round == r {
			return state, certificates
		}
	}
	return consensus.AttemptState{Attempt: consensus.Attempt{Round: r}}, certificates
}

func (n *network) send(tb testing.TB, from int, data []byte, receive func(*consensus.Engine) error) {
	tb.Helper()
	if data == nil {
		tb.Fatal("the engine returned no message, want one to send")
	}
	for i, e := range n.engines {
		if i != from {
			_ = receive(e) // engines ignore messages that they don't need
		}
	}
}

// add runs a round and records it in h.
func (n *network) add(
	tb testing.TB, h *history.History, r consensus.Round, seen ...map[price.Pair]string,
) []*consensus.Certificate {
	tb.Helper()
	state, certificates := n.run(tb, r, seen...)
	h.Certified(certificates)
	h.Ended([]consensus.AttemptState{state})
	return certificates
}

// all returns the same ETH price for every node.
func (n *network) all(text string) []map[price.Pair]string {
	return slices.Repeat([]map[price.Pair]string{{eth: text}}, len(n.nodes))
}
