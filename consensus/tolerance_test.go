package consensus_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// Of four members, the first is faulty. It proposes any price, and may omit an honest observation. The expected
// decisions are rules 4.5 and 4.10 in plain integers. At 1%, they are those of every release up to fab73d3.
// checkRandomNetwork checks that the signed prices lie between honest observations.
func TestQuorumToleranceDecidesWhichReportsAreSigned(t *testing.T) {
	t.Parallel()
	const runs, quorum, self = 500, 3, 1
	for tolerance, percent := range map[uint64]int{0: 1, 200_000: 20} {
		g := newGroup(t, 4, quorum)
		g.policy.QuorumTolerance = tolerance
		outcomes := map[[2]bool]int{}
		for seed := range uint64(runs) {
			random := rand.New(rand.NewPCG(seed, 0))
			prices, reported := make([]int, len(g.keys)), []int{}
			omitted := 1 + random.IntN(len(g.keys))
			var observations []*wire.Observation
			for i := range prices {
				prices[i] = 1000 + 5*percent*(random.IntN(9)-4) + random.IntN(2) // often just at or beyond the limit
				if i != omitted {
					reported = append(reported, prices[i])
					observations = append(observations, g.observation(i, fmt.Sprintln("ETH-USD", prices[i])))
				}
			}
			slices.Sort(reported)
			median := reported[(len(reported)-1)/2]
			isFar := func(p int) bool { return 100*max(median-p, p-median) > percent*p }
			isSupported := len(slices.DeleteFunc(reported, isFar)) >= quorum
			want := [2]bool{isSupported, isSupported && !isFar(prices[self])}

			e := g.engine(self)
			_, err := e.Observe(start(), start(), first(), quotes(t, fmt.Sprintln("ETH-USD", prices[self])))
			g.must(err)
			err = e.ReceiveReport(start(), g.Encode(g.Report([]string{"ETH-USD"}, observations, g.keys[0])))
			signatures := len(step(t, e, start()).Attestations) + len(step(t, e, start().Add(stage)).Attestations)
			if got := [2]bool{err == nil, signatures > 0}; got != want {
				t.Errorf("%d%%, %v without member %d: accepted and co-signed are %v, want %v", percent, prices, omitted, got, want)
			}
			outcomes[want]++
		}
		if len(outcomes) != 3 {
			t.Errorf("%d%%: got the outcomes %v, want reports that are ignored, only accepted, and co-signed", percent, outcomes)
		}
	}
}

// Under the onchain preset, two members see USDC at 0.85 and have no limits. The third is the node under test.
func TestPairLimitsNarrowTheAgreement(t *testing.T) {
	t.Parallel()
	const self = 2
	bound := func(text string) price.Price { return quotes(t, "ETH-USD "+text+"\n")[0].Price }
	const year = 365 * 24 * 60 * 60
	capped := func(initial string, age int64) map[price.Pair]price.Limits {
		return map[price.Pair]price.Limits{"ETH-USD": {Cap: price.Cap{Initial: bound(initial), Growth: 250_000, From: start().Unix() - age}}}
	}
	for name, test := range map[string]struct {
		limits map[price.Pair]price.Limits
		signs  bool
	}{
		"no limits":       {nil, true},
		"another pair's":  {map[price.Pair]price.Limits{"BTC-USD": {Tolerance: 10_000}}, true},
		"a tolerance":     {map[price.Pair]price.Limits{"ETH-USD": {Tolerance: 10_000}}, false},
		"a wider one":     {map[price.Pair]price.Limits{"ETH-USD": {Tolerance: 450_000}}, true},
		"a min":           {map[price.Pair]price.Limits{"ETH-USD": {Bounds: price.Bounds{Min: bound("0.86")}}}, false},
		"a min that fits": {map[price.Pair]price.Limits{"ETH-USD": {Bounds: price.Bounds{Min: bound("0.85")}}}, true},
		"a max":           {map[price.Pair]price.Limits{"ETH-USD": {Bounds: price.Bounds{Max: bound("0.84")}}}, false},
		"a cap":           {capped("0.849999999999999999", 0), false},
		"a cap that fits": {capped("0.85", 0), true},
		"a grown cap":     {capped("0.68", year), true},
		"a second short":  {capped("0.68", year-1), false},
	} {
		g := newGroup(t, 4, 3)
		g.policy.QuorumTolerance, g.policy.Limits = 200_000, test.limits
		var observations []*wire.Observation
		for i, seen := range []string{"0.85", "0.85", "1", "1"} {
			observations = append(observations, g.observation(i, fmt.Sprintln("ETH-USD", seen)))
		}
		cosigner, proposer := g.engine(self), g.engine(self)
		for _, e := range []*consensus.Engine{cosigner, proposer} {
			_, err := e.Observe(start(), start(), first(), quotes(t, "ETH-USD 1\n"))
			g.must(err)
		}
		err := cosigner.ReceiveReport(start(), g.Encode(g.Report([]string{"ETH-USD"}, observations, g.keys[0])))
		for _, i := range []int{0, 1, 3} {
			g.must(proposer.ReceiveObservation(start(), g.Encode(observations[i])))
		}
		attestations, reports := 0, 0
		for now := start(); now.Before(start().Add(16 * stage)); now = now.Add(stage) { // every turn
			attestations += len(step(t, cosigner, now).Attestations)
			reports += len(step(t, proposer, now).Reports)
		}
		if (attestations > 0) != test.signs || (reports > 0) != test.signs {
			t.Errorf("%s: got %d attestations and %d reports for 0.85 (error: %v), want some: %t",
				name, attestations, reports, err, test.signs)
		}
	}
}
