package consensus_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/skip"
)

const networkRuns = 400

func TestRandomNetworksKeepGuarantees(t *testing.T) {
	t.Parallel()
	for seed := range uint64(networkRuns) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			if seed >= networkRuns/5 {
				skip.UnlessSlow(t)
			}
			checkRandomNetwork(t, seed)
		})
	}
}

// FuzzNetwork has a single seed, because the fuzzer replays every seed before it tries a new one.
func FuzzNetwork(f *testing.F) {
	f.Add(uint64(networkRuns))
	f.Fuzz(checkRandomNetwork)
}

// checkRandomNetwork runs a random network with Byzantine members and checks the guarantees in section 11 of
// docs/internals/protocol.md.
func checkRandomNetwork(t *testing.T, seed uint64) {
	t.Helper()
	n, rounds := newNetwork(t, seed), 1
	if n.policy.DeviationThreshold > 0 {
		rounds = 5
	}
	for range rounds {
		for _, pair := range n.policy.Pairs {
			moves := []uint64{1_000_000, 1_000_300, 1_002_500, 1_007_500, 970_000}
			n.base[pair] = n.base[pair] / 1e6 * moves[n.random.IntN(len(moves))]
		}
		n.runRound()
	}
	n.run(n.now.Add(10 * time.Second))
	for _, c := range n.certified {
		n.checkSafety(c.Report)
	}
	n.checkForged()
}

// runRound runs one round and checks liveness if the protocol guarantees it under these conditions.
func (n *network) runRound() {
	n.t.Helper()
	last := n.lastPrices()
	for _, by := range n.honest {
		n.schedule(by)
	}
	for _, by := range n.byzantine {
		for range 20 {
			n.after(time.Duration(n.random.ExpFloat64()*float64(3*time.Second)), func() { n.misbehave(by) })
		}
	}
	n.run(n.now.Add(n.policy.Interval))
	// With a tolerance, Byzantine members that control the median can put it within reach of only some honest nodes.
	isTolerated := n.policy.QuorumTolerance > 0 && n.policy.DeviationThreshold == 0 && n.hasBoundedMedian()
	agree := n.spread < 1000 || isTolerated
	if !n.lossy && n.slow < time.Second && agree && len(n.honest) >= n.policy.Quorum {
		n.checkLiveness(last)
	}
}

// hasBoundedMedian reports whether quorum >= 2f + 1. One of the Byzantine keys is not a member.
func (n *network) hasBoundedMedian() bool { return n.policy.Quorum >= 2*(len(n.byzantine)-1)+1 }

// lastPrices returns each honest node's latest certified price for each pair.
func (n *network) lastPrices() map[price.Pair][]consensus.LastPrice {
	last := map[price.Pair][]consensus.LastPrice{}
	for _, node := range n.honest {
		for _, pair := range n.policy.Pairs {
			var newest consensus.LastPrice
			for round, list := range node.journal {
				for _, c := range list {
					if round > newest.Round && slices.Contains(c.Pairs, pair) {
						newest = consensus.LastPrice{Round: round, Price: c.Answer(pair).Price}
					}
				}
			}
			last[pair] = append(last[pair], newest)
		}
	}
	return last
}

func newNetwork(t *testing.T, seed uint64) *network {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 1))
	members := 1 + random.IntN(7)
	quorum := 1 + random.IntN(members)
	n := &network{
		Forger: forge.New(t, "sim"), t: t, random: random, now: time.Unix(1_800_000_000, 0).UTC(),
		spread: []int{500, 500, 8_000, 60_000}[random.IntN(4)], lossy: random.IntN(4) == 0,
		slow: []time.Duration{100 * time.Millisecond, 300 * time.Millisecond, 4 * time.Second}[random.IntN(3)],
		base: map[price.Pair]uint64{}, reports: map[signing.Digest]*wire.Report{},
		signed: map[signing.Digest]map[signing.Address]*wire.Attestation{},
	}
	n.policy = consensus.Policy{
		Network: "sim", Pairs: []price.Pair{"BTC-USD", "ETH-USD", "SOL-USD"}[:1+random.IntN(3)],
		Interval: []time.Duration{30 * time.Second, time.Minute}[random.IntN(2)], Quorum: quorum, MaxDeviation: 10_000,
		ClockSkew: 5 * time.Second,
	}
	if random.IntN(5) == 0 {
		n.policy.DeviationThreshold, n.policy.Heartbeat = 5_000, 3*n.policy.Interval
	}
	if seed%3 == 0 {
		n.policy.QuorumTolerance = 200_000
	}
	for _, pair := range n.policy.Pairs {
		n.base[pair] = (1 + random.Uint64N(100_000)) * 1e6
	}
	keys := forge.Keys(t, members+1)
	outsider := keys[members]
	keys = keys[:members]
	n.policy.Roster = forge.Addresses(keys)
	random.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	byzantine := random.IntN(quorum) // f < quorum
	n.byzantine = append(slices.Clone(keys[:byzantine]), outsider)
	for _, key := range keys[byzantine:] {
		n.honest = append(n.honest, &node{
			key: key, engine: consensus.NewEngine(n.policy, key), seen: map[*message]bool{}, spent: map[string]bool{},
			offset: time.Duration(random.Int64N(int64(400*time.Millisecond))) - 200*time.Millisecond,
			saw:    map[consensus.Attempt]map[price.Pair]price.Price{}, journal: map[consensus.Round][]*consensus.Certificate{},
		})
	}
	return n
}

// schedule makes a node observe in each attempt of the round.
func (n *network) schedule(by *node) {
	for since := time.Duration(0); since < n.policy.Interval; since += consensus.AttemptLength {
		fetch := 200*time.Millisecond + time.Duration(n.random.Int64N(int64(300*time.Millisecond)))
		n.after(since+fetch, func() { n.observe(by) })
	}
}

// checkSafety checks that each price is within GP_QUORUMTOLERANCE of an honest observation from that attempt. With
// quorum >= 2f + 1, it must also lie between two honest observations.
func (n *network) checkSafety(r *consensus.Report) {
	n.t.Helper()
	for _, a := range r.Answers {
		near, below, above := false, false, false
		for _, node := range n.honest {
			if saw, seen := node.saw[r.Attempt][a.Pair]; seen {
				near = near || a.Price.Within(saw, cmp.Or(n.policy.QuorumTolerance, n.policy.MaxDeviation))
				below, above = below || saw.Compare(a.Price) <= 0, above || saw.Compare(a.Price) >= 0
			}
		}
		if !near {
			n.t.Errorf("certified %s %s, want a price within the quorum tolerance of an honest observation",
				a.Pair, a.Price)
		}
		if n.hasBoundedMedian() && (!below || !above) {
			n.t.Errorf("%s %s is not between two honest observations", a.Pair, a.Price)
		}
	}
}

// checkForged adds the Byzantine nodes' signatures to every report ever created, and checks the safety of those that
// a fresh node accepts as certificates.
func (n *network) checkForged() {
	n.t.Helper()
	engine := consensus.NewEngine(n.policy, n.honest[0].key)
	for root, r := range n.reports {
		signatures := n.signed[root]
		if signatures == nil {
			signatures = map[signing.Address]*wire.Attestation{}
		}
		for _, key := range n.byzantine {
			a := n.Attestation(key, root)
			a.Root = nil
			signatures[key.Address()] = a
		}
		r.Attestations = slices.SortedFunc(maps.Values(signatures), func(a, b *wire.Attestation) int {
			return bytes.Compare(a.GetSigner(), b.GetSigner())
		})
		if c, err := engine.ReceiveCertificate(n.now, r); err == nil {
			n.checkSafety(c.Report)
		}
	}
}

// checkLiveness checks that, with f <= n - quorum, a round certifies every price that is due and that a quorum of
// honest nodes agreed on. Without Byzantine members it must certify no price that isn't due. last holds the honest
// nodes' latest prices from before the round.
func (n *network) checkLiveness(last map[price.Pair][]consensus.LastPrice) {
	n.t.Helper()
	round, byzantine := n.policy.RoundAt(n.now.Add(-n.policy.Interval)), len(n.byzantine)-1
	for _, pair := range n.policy.Pairs {
		found := slices.ContainsFunc(n.certified, func(c *consensus.Certificate) bool {
			return c.Round == round && c.Answer(pair) != nil
		})
		saw, due, notDue := 0, true, true // due and notDue must hold for every node's observation
		for _, node := range n.honest {
			p, seen := node.saw[consensus.Attempt{Round: round}][pair]
			if !seen {
				continue
			}
			saw++
			for _, l := range last[pair] {
				old := round.Start().Sub(l.Round.Start()) >= n.policy.Heartbeat
				moved := old || !p.Within(l.Price, n.policy.DeviationThreshold)
				due, notDue = due && moved, notDue && !moved
			}
		}
		if n.policy.DeviationThreshold > 0 && n.policy.Quorum < 2*byzantine+1 { // Byzantine members can shift the median a little
			continue
		}
		if !found && saw >= n.policy.Quorum && due {
			n.t.Errorf("%s: %d honest nodes saw nearly the same price, but there is no certificate", pair, saw)
		}
		if found && saw > 0 && notDue && byzantine == 0 {
			n.t.Errorf("%s was certified although it wasn't due", pair)
		}
	}
}
