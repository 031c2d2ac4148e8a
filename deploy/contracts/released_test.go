package contracts_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/test/forge"
)

// deployReleased runs a function that deploys a contract, with the bytecode of a release.
func (c *chain) deployReleased(release string, deploy func() *contract) *contract {
	usual := c.dir
	c.dir = "../../test/released/testdata/" + release + "/contracts"
	defer func() { c.dir = usual }()
	return deploy()
}

func TestContractServesReleasedFeed(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	feed := c.deployReleased("4d813ca", func() *contract { return c.priceFeed("ETH-USD", 0) })
	first := c.push(3000)
	feed.expectNoPrice(first)
	second := c.push(3100)
	feed.expectPrice(3000, first)
	c.wait(blockTime)
	feed.expectPrice(3100, second)
	feed.expect(roundData(3000, first, first), "getRoundData", id(first))
	c.expect(done, "pause", "ETH-USD")
	feed.expectNoPrice(second)
}

func TestContractFeedReadsReleasedContract(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 1)
	chain := newChain(t)
	c := &oracle{contract: chain.deployReleased("0609fee", func() *contract { return chain.gossipPrice(keys, 1) }), keys: keys}
	feed := c.priceFeed("ETH-USD", 0)
	first := c.push(3000)
	feed.expectNoPrice(first)
	second := c.push(3100)
	feed.expectPrice(3000, first)
	c.wait(blockTime)
	feed.expectPrice(3100, second)
	feed.expect(roundData(3000, first, first), "getRoundData", id(first))
	c.revoke()
	feed.expectNoPrice(second)
}
