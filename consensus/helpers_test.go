package consensus_test

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/forge"
)

const (
	stage = 500 * time.Millisecond // the stage length, S in the specification
	skew  = 5 * time.Second
	round = consensus.Round(1_800_000_000)
)

// start returns the start time of the round's first attempt.
func start() time.Time { return round.Start() }

func first() consensus.Attempt { return consensus.Attempt{Round: round} }

// group holds the members of a network, ordered by their place in the first attempt.
type group struct {
	forge.Forger
	t      *testing.T
	keys   []signing.Key
	policy consensus.Policy
}

// newGroup returns n members with one-minute rounds, two pairs and a maximum deviation of 1%.
func newGroup(t *testing.T, n, quorum int) group {
	t.Helper()
	keys := forge.Keys(t, n)
	g := group{Forger: forge.New(t, "sim"), t: t, keys: keys, policy: consensus.Policy{
		Network: "sim", Pairs: []price.Pair{"BTC-USD", "ETH-USD"}, Roster: forge.Addresses(keys), Interval: time.Minute,
		Quorum: quorum, MaxDeviation: 10_000, ClockSkew: skew,
	}}
	g.keys = slices.Clone(keys)
	slices.SortFunc(g.keys, func(a, b signing.Key) int { return strings.Compare(place(first(), a), place(first(), b)) })
	return g
}

// place returns a member's sort key in an attempt: keccak256(round, attempt, address), encoded as 8 + 8 + 20 bytes,
// big-endian.
func place(a consensus.Attempt, key signing.Key) string {
	b := binary.BigEndian.AppendUint64(nil, uint64(a.Round))
	b = binary.BigEndian.AppendUint64(b, a.Number)
	address := key.Address()
	return string(crypto.Keccak256(append(b, address[:]...)))
}

// removeMember removes member i from the roster, but keeps its key in g.keys.
func (g *group) removeMember(i int) {
	g.policy.Roster = slices.DeleteFunc(g.policy.Roster, func(a signing.Address) bool { return a == g.keys[i].Address() })
}

func (g *group) engine(i int) *consensus.Engine { return consensus.NewEngine(g.policy, g.keys[i]) }

// observation returns an observation by member i in the first attempt.
func (g *group) observation(i int, prices string) *wire.Observation {
	g.t.Helper()
	return g.Observation(g.keys[i], first(), start(), prices)
}

const basePrices = "BTC-USD 90000\nETH-USD 3000\n"

// observations returns an observation of basePrices by each of the given members.
func (g *group) observations(members ...int) []*wire.Observation {
	g.t.Helper()
	list := make([]*wire.Observation, len(members))
	for i, m := range members {
		list[i] = g.observation(m, basePrices)
	}
	return list
}

// observe makes an engine observe basePrices and receive the same observation from the other members.
func (g *group) observe(e *consensus.Engine, at time.Time, others ...int) {
	g.t.Helper()
	data, err := e.Observe(at, at, first(), quotes(g.t, basePrices))
	if data == nil || err != nil {
		g.t.Fatalf("Observe = %d bytes, %v; want an observation", len(data), err)
	}
	g.receiveObservations(e, at, others...)
}

// receiveObservations delivers the given members' observations of basePrices to an engine.
func (g *group) receiveObservations(e *consensus.Engine, at time.Time, members ...int) {
	g.t.Helper()
	for _, i := range members {
		g.must(e.ReceiveObservation(at, g.Encode(g.Observation(g.keys[i], first(), at, basePrices))))
	}
}

// must fails the test if err is not nil.
func (g *group) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func quotes(t *testing.T, text string) []price.Quote {
	t.Helper()
	var list []price.Quote
	for line := range strings.Lines(text) {
		pair, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		p, err := price.Parse(value)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, price.Quote{Pair: price.Pair(pair), Price: p})
	}
	return list
}

func step(t *testing.T, e *consensus.Engine, at time.Time) consensus.Step {
	t.Helper()
	s, err := e.Step(at, true)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// verdict describes how an engine classified a message.
func verdict(err error) string {
	switch {
	case err == nil:
		return "accepted"
	case errors.Is(err, consensus.ErrIgnored):
		return "ignored"
	case errors.Is(err, consensus.ErrRejected):
		return "rejected"
	default:
		return err.Error()
	}
}
