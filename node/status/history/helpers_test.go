package history_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/history"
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

func (n *network) history() *history.History { return newHistory(n.policy, n.nodes[0]) }

// newHistory returns the History of a node that started before the first round. Its clock is a month later, so that
// no round is in the future.
func newHistory(policy consensus.Policy, self signing.Address) *history.History {
	now := at(first, -time.Hour)
	h := history.NewWithClock(policy, self, func() time.Time { return now })
	now = at(first, 30*24*time.Hour)
	return h
}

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
		n.observe(tb, i, now, quotes(tb, prices))
	}
	var certificates []*consensus.Certificate
	for ; now.Before(at(r, interval)); now = now.Add(250 * time.Millisecond) {
		certificates = append(certificates, n.step(tb, now).Certificates...)
	}
	for _, state := range n.engines[0].Attempts() {
		if state.Round == r {
			return state, certificates
		}
	}
	return consensus.AttemptState{Attempt: consensus.Attempt{Round: r}}, certificates
}

// observe sends a node's prices, if it has any, to the others.
func (n *network) observe(tb testing.TB, node int, now time.Time, prices []price.Quote) {
	tb.Helper()
	if len(prices) == 0 {
		return
	}
	data, err := n.engines[node].Observe(now, now, n.policy.AttemptAt(now), prices)
	if err != nil {
		tb.Fatal(err)
	}
	n.send(tb, node, data, func(e *consensus.Engine) error { return e.ReceiveObservation(now, data) })
}

// step lets each active node propose and sign, and returns the first node's result.
func (n *network) step(tb testing.TB, now time.Time) (own consensus.Step) {
	tb.Helper()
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
			own = step
		}
	}
	return own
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
