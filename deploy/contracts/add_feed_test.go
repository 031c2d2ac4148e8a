package contracts_test

import (
	"bytes"
	"fmt"
	"math/big"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/test/forge"
)

func selector(signature string) []byte { return crypto.Keccak256([]byte(signature))[:4] }

func newOracleWithoutFeeds(t *testing.T) *oracle {
	t.Helper()
	keys := forge.Keys(t, 1)
	return &oracle{contract: newChain(t).withoutFeeds(keys, 1), keys: keys}
}

func TestContractAddFeedCreatesAPairsOnlyFeed(t *testing.T) {
	t.Parallel()
	c := newOracleWithoutFeeds(t)
	feed := c.addFeed("ETH-USD", 8)
	c.expectEvents(fmt.Sprint("FeedAdded ETH-USD ", []any{feed.address, 8}))
	c.expect(fmt.Sprint([]any{common.Address{}}), "feedOf", "BTC-USD")
	c.expect("FeedExists", "addFeed", "ETH-USD", uint8(18))
}

// One account deploys the contract on several chains, so it has the same address on each.
func TestContractFeedAddressCommitsToPairAndDecimals(t *testing.T) {
	t.Parallel()
	alone := newOracleWithoutFeeds(t).addFeed("ETH-USD", 8).address
	c := newOracleWithoutFeeds(t)
	if other := c.addFeed("BTC-USD", 8).address; other == alone {
		t.Errorf("%s is the feed of both ETH-USD and BTC-USD", alone)
	}
	if second := c.addFeed("ETH-USD", 8).address; second != alone {
		t.Errorf("the feed of ETH-USD is at %s after another feed, and at %s alone", second, alone)
	}
	if other := newOracleWithoutFeeds(t).addFeed("ETH-USD", 18).address; other == alone {
		t.Errorf("%s has both 8 and 18 decimals", alone)
	}
}

func TestContractStoresPricesOnlyInFeeds(t *testing.T) {
	t.Parallel()
	c := newOracleWithoutFeeds(t)
	sol, btc := c.addFeed("SOL-USD", 2), c.addFeed("BTC-USD", 8)
	round := c.now
	c.wait(blockTime)
	certificate := certify(t, network, round, round, prices, c.keys...)
	c.expect(done, "update", report(t, certificate, "BTC-USD", "ETH-USD", "SOL-USD"))
	c.expectEvents("PriceStored BTC-USD "+latest(91250, round), "PriceStored SOL-USD "+latest(142, round))
	c.wait(blockTime)

	feedless := report(t, certificate, "ETH-USD")
	c.expect("NothingNew", "update", feedless)
	c.expect("NoPrice", "latest", "ETH-USD")
	c.expect(notFound, "tryRound", "ETH-USD", id(round))
	c.expect(priceOf(feedless), "read", "ETH-USD", feedless)
	c.expect(priceOf(feedless), "verify", "ETH-USD", feedless)

	c.state.SetCode(c.address, []byte{byte(vm.INVALID)}, 0) // a read must not call the main contract
	btc.expectPrice(firstID, 91250_0000_0000, round)
	sol.expectPrice(firstID, 142_00, round)
}

func TestContractChecksSignaturesBeforeItCallsAFeed(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	c.state.SetCode(c.feed("ETH-USD").address, []byte{byte(vm.INVALID)}, 0)
	forged := eth(t, 1, c.now, c.spare[0])
	c.wait(blockTime)
	c.expect("NotASigner", "update", forged)
}

func TestContractNewFeedInheritsPauseAndCutoff(t *testing.T) {
	t.Parallel()
	c := newOracleWithoutFeeds(t)
	wrong := c.now
	c.wait(blockTime)
	c.withdraw("ETH-USD", wrong, wrong)
	c.expect("TooOld", "read", "ETH-USD", c.sign(wrong, wrong))
	c.expect(done, "pause", "ETH-USD")
	feed := c.addFeed("ETH-USD", 0)
	c.expect("NothingNew", "update", c.sign(wrong, wrong))
	round := c.push(3000)
	c.wait(blockTime)
	feed.expectNoPrice()
	c.resume("ETH-USD", never, never)
	feed.expect("[3000]", "latestAnswer")
	c.expect(latest(3000, round), "latest", "ETH-USD")
}

func TestContractAddFeedRejectsInvalidCalls(t *testing.T) {
	t.Parallel()
	c := newOracleWithoutFeeds(t)
	c.expectAs(stranger, unauthorized, "addFeed", "ETH-USD", uint8(8))
	_, _ = c.call("addFeed", "ETH-USD", uint8(19)) // the error is the feed's, so the main contract's ABI can't decode it
	if got, want := c.last.Revert(), selector("TooFewDecimals()"); !bytes.Equal(got, want) {
		t.Errorf("addFeed with 19 decimals reverted with %x, want TooFewDecimals (%x)", got, want)
	}
}

const maxFeeds = 500

// addFeeds adds feeds for pairs that no test pushes.
func (c *contract) addFeeds(count int) {
	c.t.Helper()
	for i := range count {
		c.expect(done, "addFeed", fmt.Sprintf("B%d-USD", i), uint8(8))
	}
}

func TestContractLimitsNumberOfFeeds(t *testing.T) {
	t.Parallel()
	c := newOracleWithoutFeeds(t)
	c.addFeeds(maxFeeds - 1)
	last := c.addFeed("ETH-USD", 0)
	c.expect("BadSettings", "addFeed", "SOL-USD", uint8(0))
	round := c.push(3000)
	c.wait(time.Second)
	last.expectPrice(firstID, 3000, round)
	c.expect(fmt.Sprint([]any{[32]byte(crypto.Keccak256([]byte("ETH-USD")))}), "pairsWithFeeds", big.NewInt(maxFeeds-1))
}
