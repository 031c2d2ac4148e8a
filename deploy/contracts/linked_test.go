package contracts_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/test/forge"
)

func selector(signature string) []byte { return crypto.Keccak256([]byte(signature))[:4] }

// expectCopy checks that a feed returns its latest price without calling the main contract.
func (c *oracle) expectCopy(feed *contract, answer int64, round time.Time) {
	c.t.Helper()
	code := c.state.GetCode(c.address)
	c.state.SetCode(c.address, []byte{byte(vm.INVALID)}, 0)
	feed.expect(roundData(answer, round, round), "latestRoundData")
	feed.expect(fmt.Sprint([]any{answer}), "latestAnswer")
	c.state.SetCode(c.address, code, 0)
}

func TestContractAddFeedLinksOnePair(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	none := fmt.Sprint([]any{common.Address{}})
	c.expect(none, "feedOf", "ETH-USD")
	feed := c.linkedFeed("ETH-USD", 8)
	c.last = feed.last
	c.expectEvents(fmt.Sprint("FeedAdded ETH-USD ", []any{feed.address, 8}))
	c.expect(none, "feedOf", "BTC-USD")
	feed.expect(fmt.Sprint([]any{c.address}), "gossipPrice")
}

func TestContractCopiesEachPriceOfBatchToItsFeed(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	sol, btc := c.linkedFeed("SOL-USD", 2), c.linkedFeed("BTC-USD", 0)
	round := c.now
	c.wait(blockTime)
	certificate := certify(t, network, round, round, prices, c.keys...)
	c.expect(done, "update", report(t, certificate, "BTC-USD", "ETH-USD", "SOL-USD"))
	c.wait(blockTime)
	c.expectCopy(btc, 91250, round)
	c.expectCopy(sol, 142_00, round)
}

// An update writes to the feed before it checks the signatures.
func TestContractRejectedUpdateLeavesFeedUnchanged(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	feed := c.linkedFeed("ETH-USD", 0)
	round := c.push(3000)
	forged := eth(t, 1, c.now, c.spare...)
	c.wait(blockTime)
	c.expect("NotASigner", "update", forged)

	// The batch succeeds because of BTC-USD, but its ETH-USD price is older than the stored one.
	older := round.Add(-time.Second)
	c.expect(done, "update", report(t, certify(t, network, older, older, prices, c.keys...), "BTC-USD", "ETH-USD"))
	c.wait(blockTime)
	c.expectCopy(feed, 3000, round)
}

func TestContractNewFeedStartsWithStoredPrice(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	first := c.push(3000)
	second := c.push(3100)
	feed := c.linkedFeed("ETH-USD", 0)
	feed.expectPrice(3000, first) // the second price is from this block
	c.wait(blockTime)
	c.expectCopy(feed, 3100, second)
}

func TestContractNewFeedOmitsHiddenPrice(t *testing.T) {
	t.Parallel()
	for name, hide := range map[string]func(*oracle){
		"paused":  func(c *oracle) { c.expect(done, "pause", "ETH-USD") },
		"resumed": func(c *oracle) { c.pauseAndResume("ETH-USD") },
		"revoked": (*oracle).revoke,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newOracle(t)
			round := c.push(3000)
			hide(c)
			feed := c.linkedFeed("ETH-USD", 0)
			c.wait(blockTime)
			feed.expectNoPrice(round)
		})
	}
}

func TestContractReplacedFeedKeepsWorking(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	replaced := c.linkedFeed("ETH-USD", 0)
	first := c.push(3000)
	c.expect("FeedExists", "addFeed", "ETH-USD", uint8(0))
	linked := c.linkedFeed("ETH-USD", 2)
	c.expect("FeedExists", "addFeed", "ETH-USD", uint8(2))
	c.wait(blockTime)
	replaced.expectPrice(3000, first)

	second := c.push(3100)
	c.wait(blockTime)
	replaced.expectPrice(3100, second)
	c.expectCopy(linked, 3100_00, second)

	c.expect(done, "pause", "ETH-USD")
	replaced.expectNoPrice(second)
}

func TestContractRevokeEmptiesEveryFeed(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	feeds := []*contract{c.linkedFeed("BTC-USD", 0), c.linkedFeed("ETH-USD", 0), c.linkedFeed("SOL-USD", 0)}
	round := c.now
	c.wait(blockTime)
	certificate := certify(t, network, round, round, prices, c.keys...)
	c.expect(done, "update", report(t, certificate, "BTC-USD", "ETH-USD", "SOL-USD"))
	c.wait(blockTime)
	c.replaceSigners()
	for range 2 { // in the block of the revoke, and in the next
		for _, feed := range feeds {
			feed.expectNoPrice(round)
		}
		c.wait(blockTime)
	}

	next := c.push(3000)
	c.wait(blockTime)
	c.expectCopy(feeds[1], 3000, next)
}

func TestContractAddFeedRejectsInvalidCalls(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	c.expectAs(stranger, unauthorized, "addFeed", "ETH-USD", uint8(8))
	c.expect("StringTooLong", "addFeed", strings.Repeat("A", 28)+"-USD", uint8(8))
	_, _ = c.call("addFeed", "ETH-USD", uint8(19)) // the error is the feed's, so the main contract's ABI can't decode it
	if got, want := c.last.Revert(), selector("TooFewDecimals()"); !bytes.Equal(got, want) {
		t.Errorf("addFeed with 19 decimals reverted with %x, want TooFewDecimals (%x)", got, want)
	}
}

func TestContractAloneCanWriteToLinkedFeed(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	feed := c.linkedFeed("ETH-USD", 18)
	one := common.LeftPadBytes([]byte{1}, 32)
	hold := slices.Concat(selector("hold(uint128,uint64,uint64)"), one, one, one)
	for name, sender := range map[string]common.Address{"the owner": c.sender, "a stranger": stranger} {
		c.sender = sender
		if got, want := c.transact(&feed.address, hold).Revert(), selector("NotTheGossipPrice()"); !bytes.Equal(got, want) {
			t.Errorf("hold from %s reverted with %x, want NotTheGossipPrice (%x)", name, got, want)
		}
	}
}

// fillFeeds adds as many feeds as the contract allows, and returns the last one, which is for ETH-USD.
func (c *contract) fillFeeds() *contract {
	c.t.Helper()
	const maxFeeds = 1000
	for i := range maxFeeds - 1 {
		c.expect(done, "addFeed", "BTC-USD", uint8(i%2))
	}
	return c.linkedFeed("ETH-USD", 0)
}

func TestContractLimitsNumberOfFeeds(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	last := c.fillFeeds()
	c.expect("BadSettings", "addFeed", "SOL-USD", uint8(0))
	round := c.push(3000)
	c.wait(blockTime)
	c.expectCopy(last, 3000, round)
}

// revoke writes to every feed that was ever created, and compares the new signers with those of every term. It is
// for emergencies, so it must keep a margin for forks that raise gas costs.
func TestGasOfLargestRevokeIsWithinBudget(t *testing.T) {
	t.Parallel()
	const members, quorum, maxTerms, budget = 46, 31, 8, params.MaxTxGas * 3 / 4
	keys := forge.Keys(t, 2*members)
	before, after := keys[:members], keys[members:]
	c := newChain(t).gossipPrice(before, quorum)
	last := c.fillFeeds()
	for i := range maxTerms - 1 {
		c.schedule(before, quorum, c.now.Add(time.Duration(1+i)*time.Hour))
	}
	round := c.now
	c.wait(blockTime)
	c.expect(done, "update", eth(t, 3000, round, before[:quorum]...))
	c.wait(blockTime)
	last.expectPrice(3000, round)

	c.expect(done, "revoke", addressesOf(after), uint8(quorum), maxAgeArgument)
	if c.last.UsedGas > budget {
		t.Errorf("revoke: %d gas, want at most %d", c.last.UsedGas, budget)
	}
	c.wait(blockTime)
	last.expectNoPrice(round)
}
