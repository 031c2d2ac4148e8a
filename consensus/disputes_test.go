package consensus_test

import (
	"fmt"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

func TestProposerLeavesOutWhatAQuorumWouldNotSign(t *testing.T) {
	t.Parallel()
	type limits = map[price.Pair]price.Limits
	limit := quotes(t, "ANY-USD 5000")[0].Price // between the prices of ETH and BTC
	capsBTC := limits{"BTC-USD": {Cap: price.Cap{Initial: limit}}}
	capsETH := limits{"ETH-USD": {Cap: price.Cap{Initial: limit}}}
	boundsETH := limits{"ETH-USD": {Bounds: price.Bounds{Min: limit}}}
	for name, c := range map[string]struct {
		proposer  int
		observers []int
		announced [4]limits
		want      string
	}{
		"a limit that isn't reached":       {0, []int{1, 2}, [4]limits{2: capsETH}, "[BTC-USD ETH-USD]"},
		"a quorum without the objector":    {0, []int{1, 2, 3}, [4]limits{2: capsBTC}, "[BTC-USD ETH-USD]"},
		"a quorum that needs the objector": {0, []int{1, 2}, [4]limits{2: capsBTC}, "[ETH-USD]"},
		"an objector without a price":      {0, []int{1, 2}, [4]limits{3: capsBTC}, "[BTC-USD ETH-USD]"},
		"objectors to different pairs":     {0, []int{1, 2, 3}, [4]limits{2: capsBTC, 3: boundsETH}, "[BTC-USD]"},
		"objectors to every pair":          {0, []int{1, 2}, [4]limits{1: capsBTC, 2: boundsETH}, "[]"},
		"a later turn":                     {1, []int{0, 2, 3}, [4]limits{2: capsBTC}, "[ETH-USD]"},
		"a later turn, only disputes":      {1, []int{0, 2, 3}, [4]limits{2: capsBTC, 3: boundsETH}, "[BTC-USD]"},
	} {
		g := newGroup(t, 4, 3)
		announced := map[signing.Address]limits{}
		for i, key := range g.keys {
			announced[key.Address()] = c.announced[i]
		}
		g.policy.OtherLimits = func(member signing.Address) limits { return announced[member] }
		e := g.engine(c.proposer)
		g.observe(e, start(), c.observers...)
		var pairs []price.Pair
		for _, data := range step(t, e, start().Add(5*stage)).Reports {
			report, err := consensus.ReadCertificate(signing.NewDomain(g.policy.Network), data)
			g.must(err)
			pairs = report.Pairs
		}
		if got := fmt.Sprint(pairs); got != c.want {
			t.Errorf("%s: proposed %s, want %s", name, got, c.want)
		}
	}
}
