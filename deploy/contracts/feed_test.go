package contracts_test

import (
	"errors"
	"fmt"
	"math/big"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/vm"

	"github.com/gossip-price/gossip-price/test/forge"
)

func id(round time.Time) *big.Int { return big.NewInt(round.Unix()) }

// roundData returns the expected result of latestRoundData.
func roundData(id int, answer any, round, observedAt time.Time) string {
	return fmt.Sprint([]any{id, answer, round.Unix(), observedAt.Unix(), id})
}

// firstID is the round ID of a feed's first price. The ID before it has that price too.
const firstID = 2

// expectPrice checks that a feed's latest price is this answer, observed at the start of its round.
func (c *contract) expectPrice(id int, answer int64, round time.Time) {
	c.t.Helper()
	c.expect(roundData(id, answer, round, round), "latestRoundData")
	c.expect(fmt.Sprint([]any{answer}), "latestAnswer")
	c.expectRound(id, answer, round)
	c.expect("NoDataPresent", "getRoundData", big.NewInt(int64(id+1)))
}

func (c *contract) expectRound(id int, answer int64, round time.Time) {
	c.t.Helper()
	c.expect(roundData(id, answer, round, round), "getRoundData", big.NewInt(int64(id)))
}

// expectNoPrice checks that every function of a feed reverts, instead of answering 0.
func (c *contract) expectNoPrice() {
	c.t.Helper()
	for _, method := range []string{"latestRoundData", "latestAnswer", "latestRound", "latestTimestamp"} {
		c.expect("NoPrice", method)
	}
	for id := range int64(8) {
		for _, method := range []string{"getRoundData", "getAnswer", "getTimestamp"} {
			c.expect("NoDataPresent", method, big.NewInt(id))
		}
	}
}

func TestContractFeedRespondsBeforeFirstPrice(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	for _, feed := range c.feeds() {
		for method, want := range map[string]any{
			"description": "ETH-USD",
			"decimals":    0,
			"version":     2,
			"phaseId":     0,
			"aggregator":  feed.address,
			"gossipPrice": c.address,
			"minAnswer":   1,
			"maxAnswer":   new(big.Int).Lsh(common.Big1, 128),
		} {
			feed.expect(fmt.Sprint([]any{want}), method)
		}
		feed.expectNoPrice()
	}
}

func TestContractFeedScalesPriceToItsDecimals(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 4)
	c := newChain(t).withoutFeeds(keys, 3)
	feeds := map[string]*contract{"328012345678": c.addFeed("ETH-USD", 8), "9000000000": c.addFeed("SHIB-USD", 18)}
	feeds["3280123456789000000000"] = c.priceFeed("ETH-USD", 18)
	tiny := c.priceFeed("SHIB-USD", 8)
	round := c.now
	seen := round.Add(1999 * time.Millisecond)
	certificate := certify(t, network, round, seen, "ETH-USD 3280.123456789\nSHIB-USD 0.000000009\n", keys...)
	c.wait(blockTime)
	c.expect(done, "update", report(t, certificate, "ETH-USD", "SHIB-USD"))
	c.wait(blockTime)
	first := big.NewInt(firstID)
	for answer, feed := range feeds {
		feed.expect(roundData(firstID, answer, round, seen), "latestRoundData")
		feed.expect(roundData(firstID, answer, round, seen), "getRoundData", first)
		feed.expect("["+answer+"]", "latestAnswer")
		feed.expect("["+answer+"]", "getAnswer", first)
		feed.expect(fmt.Sprint([]any{firstID}), "latestRound")
		feed.expect(fmt.Sprint([]any{seen.Unix()}), "latestTimestamp")
		feed.expect(fmt.Sprint([]any{seen.Unix()}), "getTimestamp", first)
		for _, other := range []*big.Int{common.Big0, big.NewInt(firstID + 1), id(round), new(big.Int).Lsh(first, 70)} {
			feed.expect("NoDataPresent", "getRoundData", other)
		}
	}
	tiny.expect("TooFewDecimals", "latestRoundData")
	tiny.expect("TooFewDecimals", "latestAnswer")
}

func TestContractFeedDelaysPriceUntilNextBlock(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	feeds := c.feeds()
	first := c.push(3000)
	for _, feed := range feeds {
		feed.expectNoPrice()
	}

	c.push(2986)
	replacing := c.now.Add(-time.Second)
	c.expect(done, "update", eth(t, 3014, replacing, c.keys...))
	for _, feed := range feeds {
		feed.expectPrice(firstID, 3000, first)
	}

	c.wait(time.Second)
	for _, feed := range feeds {
		feed.expectPrice(firstID+1, 3014, replacing)
	}
}

// The block's timestamp is stored as a delay from the observation, which must have room for the largest maxAge.
func TestContractFeedDelaysTheOldestAcceptablePrice(t *testing.T) {
	t.Parallel()
	const longest = 25 * time.Hour
	c := newOracle(t)
	c.expect(done, "configure", addressesOf(c.keys), uint8(1), uint32(longest/time.Second))
	round := c.now
	c.wait(longest)
	c.expect(done, "update", eth(t, 3000, round, c.keys...))
	c.feed("ETH-USD").expectNoPrice()
	c.wait(time.Second)
	c.feed("ETH-USD").expectPrice(firstID, 3000, round)
}

// GMX and Synthetix step through round IDs one by one.
func TestContractFeedKeepsPricesUnderConsecutiveIDs(t *testing.T) {
	t.Parallel()
	const pushed, kept = 70, 32
	c := newOracle(t)
	rounds := make([]time.Time, pushed)
	for i := range rounds {
		rounds[i] = c.push(3000 + i)
	}
	c.wait(blockTime)
	for _, feed := range c.feeds() {
		for i := pushed - kept; i < pushed; i++ {
			feed.expectRound(firstID+i, int64(3000+i), rounds[i])
		}
		feed.expect("NoDataPresent", "getRoundData", big.NewInt(firstID+pushed-kept-1))
	}
}

// Liquity uses a price only if it can compare it with that of round id - 1.
func TestContractFeedRepeatsItsFirstPriceUnderThePreviousID(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	round := c.push(3000)
	c.wait(blockTime)
	for _, feed := range c.feeds() {
		feed.expectRound(firstID-1, 3000, round)
		feed.expect("NoDataPresent", "getRoundData", big.NewInt(firstID-2))
	}
	c.expect(notFound, "tryRound", "ETH-USD", id(round.Add(-time.Second))) // by time, there is no earlier price
}

func TestContractPriceFeedRejectsInvalidArguments(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	if _, err := c.deploy("PriceFeed", c.address, "ETH-UDS", uint8(8)); !errors.Is(err, revertError("NoFeed")) {
		t.Errorf("a pair without a feed: error = %v, want NoFeed", err)
	}
	if _, err := c.deploy("PriceFeed", c.address, "ETH-USD", uint8(19)); !errors.Is(err, revertError("TooFewDecimals")) {
		t.Errorf("19 decimals: error = %v, want TooFewDecimals", err)
	}
	released := c.deployReleased("4d813ca", func() *contract { return c.gossipPrice(c.keys, 1) })
	for _, other := range []common.Address{stranger, c.feed("ETH-USD").address, released.address} {
		if _, err := c.deploy("PriceFeed", other, "ETH-USD", uint8(8)); !errors.Is(err, vm.ErrExecutionReverted) {
			t.Errorf("a PriceFeed on %s: error = %v, want a revert", other, err)
		}
	}
}
