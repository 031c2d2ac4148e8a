package api_test

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

type withThresholds struct{ *fake }

func (n withThresholds) Policy() consensus.Policy {
	policy := n.fake.Policy()
	policy.DeviationThreshold, policy.Thresholds = 5_000, map[price.Pair]uint64{"ETH-USD": 0, "USDC-USD": 1_000}
	return policy
}

func TestThresholdsIncludeThoseOfSinglePairs(t *testing.T) {
	t.Parallel()
	_, get := serve(t, withThresholds{newFake(t)})
	const want = `{"default_ppm":5000,"pairs_ppm":{"ETH-USD":1,"USDC-USD":1000}}`
	if got := strings.TrimSpace(get("/v1/thresholds").Body.String()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
