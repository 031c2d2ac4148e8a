package members_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/membership"
)

func mustParse(t *testing.T, text string) price.Price {
	t.Helper()
	p, err := price.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// runWithLimits starts a new run of node 1, which sends some heartbeats to the first node.
func (n *testNetwork) runWithLimits(limits map[price.Pair]price.Limits, heartbeats int) {
	n.t.Helper()
	policy, own := n.policy, n.own(1)
	policy.Limits = limits
	sender := membership.New(policy, n.address(1))
	for range heartbeats {
		n.now = n.now.Add(15 * time.Second)
		data, err := sender.Heartbeat(n.now, n.keys[1], &own)
		if err == nil {
			err = n.Receive(n.now, data)
		}
		if err != nil || len(data) > consensus.MaxHeartbeat/3 {
			n.t.Fatalf("got a heartbeat of %d bytes (error: %v), want at most a third of the limit", len(data), err)
		}
	}
}

func TestDifferingLimitsAreNamed(t *testing.T) {
	t.Parallel()
	growing := price.Cap{Initial: mustParse(t, "1.2"), Growth: 90_000, From: 1_798_761_600}
	own := price.Limits{Bounds: price.Bounds{Max: mustParse(t, "2")}}
	for want, theirs := range map[string]price.Limits{
		"[]": own,
		"[ETH-USD has no limits (max 2 on this node)]":                                               {},
		"[ETH-USD has min 1.2, tolerance 10% (max 2 on this node)]":                                  {Bounds: price.Bounds{Min: growing.Initial}, Tolerance: 100_000},
		"[ETH-USD has cap 1.2 (max 2 on this node)]":                                                 {Cap: price.Cap{Initial: growing.Initial}},
		"[ETH-USD has source cap 1.2 plus 9% a year from 2027-01-01T00:00:00Z (max 2 on this node)]": {SourceCap: growing},
	} {
		n := newNetwork(t, 2, false)
		n.policy.Limits = map[price.Pair]price.Limits{"ETH-USD": own}
		n.judgedMembers = newMembers(n.policy, n.address(0))
		n.runWithLimits(map[price.Pair]price.Limits{"ETH-USD": theirs}, 1)
		if got := fmt.Sprint(n.Network(n.now, nil).Members[1].Differs); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestLimitsOfManyPairsArriveOverSeveralHeartbeats(t *testing.T) {
	t.Parallel()
	n, limits := newNetwork(t, 2, false), map[price.Pair]price.Limits{}
	for i := range 1000 {
		limits[price.Pair(fmt.Sprintf("COIN%d-USD", i))] = price.Limits{Cap: price.Cap{Initial: mustParse(t, fmt.Sprint(i+1))}}
	}
	n.policy.Pairs = slices.Sorted(maps.Keys(limits))
	n.judgedMembers = newMembers(n.policy, n.address(0))
	n.runWithLimits(limits, 12)
	if got := n.OtherLimits(n.address(1)); !maps.Equal(got, limits) {
		t.Errorf("got the limits of %d pairs, want all 1000 as they were sent", len(got))
	}
	n.runWithLimits(nil, 1)
	if got := n.OtherLimits(n.address(1)); len(got) != 0 {
		t.Errorf("got the limits of %d pairs after a restart without any, want none", len(got))
	}
}
