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
func roundData(answer any, round, observedAt time.Time) string {
	return fmt.Sprint([]any{round.Unix(), answer, round.Unix(), observedAt.Unix(), round.Unix()})
}

// feedKinds returns a constructor for each kind of feed, keyed by its name.
func feedKinds() map[string]func(c *contract, pair string, decimals uint8) *contract {
	return map[string]func(*contract, string, uint8) *contract{
		"linked":   (*contract).linkedFeed,
		"unlinked": (*contract).priceFeed,
	}
}

// expectPrice checks that a feed's latest price is this answer, observed at the start of its round.
func (c *contract) expectPrice(answer int64, round time.Time) {
	c.t.Helper()
	c.expect(roundData(answer, round, round), "latestRoundData")
	c.expect(roundData(answer, round, round), "getRoundData", id(round))
	c.expect(fmt.Sprint([]any{answer}), "latestAnswer")
}

// expectNoPrice checks that a feed has neither a latest price nor one for this round.
func (c *contract) expectNoPrice(round time.Time) {
	c.t.Helper()
	c.expect("NoPrice", "latestRoundData")
	c.expect("NoPrice", "getRoundData", id(round))
	for _, method := range []string{"latestAnswer", "latestRound", "latestTimestamp"} {
		c.expect("[0]", method)
	}
	c.expect("[0]", "getAnswer", id(round))
	c.expect("[0]", "getTimestamp", id(round))
}

func TestContractFeedRespondsBeforeFirstPrice(t *testing.T) {
	t.Parallel()
	for kind, newFeed := range feedKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			feed := newFeed(newChain(t).gossipPrice(forge.Keys(t, 4), 3), "ETH-USD", 8)
			for method, want := range map[string]string{
				"latestRoundData": "NoPrice",
				"latestAnswer":    "[0]",
				"latestRound":     "[0]",
				"latestTimestamp": "[0]",
				"description":     "[ETH-USD]",
				"decimals":        "[8]",
				"version":         "[2]",
				"phaseId":         "[0]",
				"aggregator":      fmt.Sprint([]any{feed.address}),
				"minAnswer":       "[1]",
				"maxAnswer":       fmt.Sprint([]any{new(big.Int).Lsh(common.Big1, 128)}),
			} {
				feed.expect(want, method)
			}
			feed.expect("NoPrice", "getRoundData", new(big.Int))
			feed.expect("[0]", "getAnswer", id(feed.now))
			feed.expect("[0]", "getTimestamp", id(feed.now))
		})
	}
}

func TestContractFeedScalesPriceToItsDecimals(t *testing.T) {
	t.Parallel()
	for kind, newFeed := range feedKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			keys := forge.Keys(t, 4)
			c := newChain(t).gossipPrice(keys, 3)
			feeds := map[string]*contract{
				"328012345678":           newFeed(c, "ETH-USD", 8),
				"3280123456789000000000": newFeed(c, "ETH-USD", 18),
			}
			tiny := newFeed(c, "SHIB-USD", 8)
			round := c.now
			seen := round.Add(1999 * time.Millisecond)
			certificate := certify(t, network, round, seen, "ETH-USD 3280.123456789\nSHIB-USD 0.000000009\n", keys...)
			c.wait(blockTime)
			c.expect(done, "update", report(t, certificate, "ETH-USD", "SHIB-USD"))
			c.wait(blockTime)
			for answer, feed := range feeds {
				feed.expect(roundData(answer, round, seen), "latestRoundData")
				feed.expect(roundData(answer, round, seen), "getRoundData", id(round))
				feed.expect("["+answer+"]", "latestAnswer")
				feed.expect("["+answer+"]", "getAnswer", id(round))
				feed.expect(fmt.Sprint([]any{round.Unix()}), "latestRound")
				feed.expect(fmt.Sprint([]any{seen.Unix()}), "latestTimestamp")
				feed.expect(fmt.Sprint([]any{seen.Unix()}), "getTimestamp", id(round))
				for _, other := range []int64{0, round.Unix() - 1, round.Unix() + 1} {
					feed.expect("NoDataPresent", "getRoundData", big.NewInt(other))
				}
			}
			tiny.expect("TooFewDecimals", "latestRoundData")
			tiny.expect("TooFewDecimals", "latestAnswer")
		})
	}
}

func TestContractFeedDelaysPriceUntilNextBlock(t *testing.T) {
	t.Parallel()
	for kind, newFeed := range feedKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			c := newOracle(t)
			feed := newFeed(c.contract, "ETH-USD", 0)
			first := c.push(3000)
			feed.expectNoPrice(first)

			c.push(2986)
			feed.expectPrice(3000, first)
			replacing := c.now.Add(-time.Second)
			c.expect(done, "update", eth(t, 3014, replacing, c.keys...))
			feed.expectPrice(3000, first)

			c.wait(time.Second)
			feed.expectPrice(3014, replacing)
		})
	}
}

// Liquity requests round id - 1. Doing so repeatedly must reach all 64 prices that a feed keeps.
func TestContractFeedReturnsEarlierRounds(t *testing.T) {
	t.Parallel()
	for kind, newFeed := range feedKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			keys := forge.Keys(t, 1)
			c := newChain(t).gossipPrice(keys, 1)
			feed := newFeed(c, "ETH-USD", 0)
			const pushed, kept = 70, 64
			rounds := make([]time.Time, pushed)
			for i := range rounds {
				rounds[i] = c.now
				c.wait(time.Minute)
				c.expect(done, "update", eth(t, 3000+i, rounds[i], keys...))
			}
			c.wait(blockTime)
			for i := pushed - 1; i > pushed-kept; i-- {
				before := rounds[i-1]
				feed.expect(roundData(3000+i-1, before, before), "getRoundData", id(rounds[i].Add(-time.Second)))
			}
			feed.expect("NoDataPresent", "getRoundData", id(rounds[pushed-kept].Add(-time.Second)))
		})
	}
}

func TestContractFeedRejectsInvalidArguments(t *testing.T) {
	t.Parallel()
	c := newChain(t).gossipPrice(forge.Keys(t, 4), 3)
	expectRejected := func(want string, address common.Address, pair string, decimals uint8) {
		t.Helper()
		if _, err := c.deploy("PriceFeed", address, pair, decimals); !errors.Is(err, revertError(want)) {
			t.Errorf("deploy PriceFeed(%s, %q, %d): error = %v, want %s", address, pair, decimals, err, want)
		}
	}
	for _, pair := range []string{
		"", "-", "ETH", "ETH-", "-USD", "ETH/USD", "eth-usd", "ETH-USD ", "ETH--USD", "ETH-USD-X", "ETH–USD",
		"ABCDEFGHIJKLM-USD", "ETH-ABCDEFGHIJKLM", "A@-B", "A[-B", "A/-B", "A:-B",
	} {
		expectRejected("BadPair", c.address, pair, 8)
	}
	expectRejected("TooFewDecimals", c.address, "ETH-USD", 19)
	expectRejected("NotAGossipPrice", common.HexToAddress("0xdead"), "ETH-USD", 8)
	reverting := common.HexToAddress("0xc0de") // reverts with 32 bytes
	c.state.SetCode(reverting, []byte{byte(vm.PUSH1), 32, byte(vm.PUSH0), byte(vm.REVERT)}, 0)
	expectRejected("NotAGossipPrice", reverting, "ETH-USD", 8)
	expectRejected("NotAGossipPrice", c.priceFeed("AZ09AZ09AZ09-AZ09AZ09AZ09", 8).address, "ETH-USD", 8)
}
