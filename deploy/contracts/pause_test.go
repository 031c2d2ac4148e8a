package contracts_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/test/forge"
)

// Accounts other than the owner.
var (
	guardian = common.HexToAddress("0x9a")
	stranger = common.HexToAddress("0x57")
)

// expectHidden checks that neither the contract nor its feeds return a stored ETH-USD price.
func (c *oracle) expectHidden(round time.Time, feeds ...*contract) {
	c.t.Helper()
	c.expect("NoPrice", "latest", "ETH-USD")
	c.expect(notFound, "tryLatest", "ETH-USD")
	c.expect(notFound, "tryRound", "ETH-USD", id(round))
	for _, feed := range feeds {
		feed.expectNoPrice(round)
	}
}

func TestContractRestrictsPauseToGuardianAndOwner(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	c.expect(fmt.Sprint([]any{common.Address{}}), "guardian")
	c.expectAs(guardian, unauthorized, "pause", "ETH-USD")

	c.expect(done, "setGuardian", guardian)
	c.expectEvents(fmt.Sprint("GuardianSet ", []any{guardian}))
	c.expect(fmt.Sprint([]any{guardian}), "guardian")
	c.expectAs(stranger, unauthorized, "pause", "ETH-USD")
	c.expect("[false]", "paused", "ETH-USD")
	c.expectAs(guardian, done, "pause", "ETH-USD")
	c.expectEvents("Paused ETH-USD []")
	c.expect("[true]", "paused", "ETH-USD")
	c.expect(done, "pause", "ETH-USD") // both may react to the same alert
	c.expect("[true]", "paused", "ETH-USD")

	c.expect(done, "setGuardian", common.Address{})
	c.expectAs(guardian, unauthorized, "pause", "BTC-USD")
	c.expect(done, "pause", "BTC-USD")
	c.expect("[true]", "paused", "BTC-USD")
}

func TestContractGuardianCanOnlyPause(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	c.expect(done, "setGuardian", guardian)
	c.sender = guardian
	c.expect(done, "pause", "ETH-USD")
	signers := addressesOf(c.spare)
	for method, args := range map[string][]any{
		"resume":            {"ETH-USD"},
		"setGuardian":       {stranger},
		"addFeed":           {"ETH-USD", uint8(8)},
		"configure":         {signers, uint8(1), maxAgeArgument},
		"revoke":            {signers, uint8(1), maxAgeArgument},
		"schedule":          {signers, uint8(1), unix(c.now)},
		"transferOwnership": {guardian},
		"acceptOwnership":   nil,
		"renounceOwnership": nil,
	} {
		c.expect(unauthorized, method, args...)
	}
}

func TestContractPauseHidesEveryPriceAtOnce(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	feeds := []*contract{c.linkedFeed("ETH-USD", 0), c.priceFeed("ETH-USD", 0)}
	round := c.push(3000)
	fresh := c.sign(c.now, c.now)
	c.wait(blockTime)
	c.expect(done, "pause", "ETH-USD")
	for range 2 { // in the block of the pause, and in the next
		c.expectHidden(round, feeds...)
		c.expect("NoPrice", "read", "ETH-USD", fresh)
		c.expect("NoPrice", "readMany", []string{"ETH-USD"}, fresh)
		c.expect("NoPrice", "verify", "ETH-USD", fresh)
		c.wait(blockTime)
	}
}

func TestContractStoresBatchesWithPausedPair(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	paused, other := c.linkedFeed("ETH-USD", 0), c.linkedFeed("BTC-USD", 0)
	c.expect(done, "pause", "ETH-USD")
	round := c.now
	c.wait(blockTime)
	batch := report(t, certify(t, network, round, round, prices, c.keys...), "BTC-USD", "ETH-USD")
	c.expect(done, "update", batch)
	c.expectEvents("PriceStored BTC-USD "+latest(91250, round), "PriceStored ETH-USD "+latest(3280, round))
	c.wait(blockTime)

	c.expectHidden(round, paused)
	c.expect("[[{"+entry(3280, round)+"}]]", "newest", []string{"ETH-USD"})
	c.expectCopy(other, 91250, round)
	c.expect("[[{"+entry(91250, round)+"}]]", "readMany", []string{"BTC-USD"}, batch)
	c.expect("NoPrice", "readMany", []string{"BTC-USD", "ETH-USD"}, batch)
}

func TestContractResumeClearsPairsHistory(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	feeds := []*contract{c.linkedFeed("ETH-USD", 0), c.priceFeed("ETH-USD", 0)}
	c.expect("NotPaused", "resume", "ETH-USD")
	c.push(3000)
	c.expect(done, "pause", "ETH-USD")
	wrong := c.push(1)
	c.expect(done, "resume", "ETH-USD")
	c.expectEvents("Resumed ETH-USD []")
	c.expect("[false]", "paused", "ETH-USD")
	c.expect("NotPaused", "resume", "ETH-USD")
	c.expectHidden(wrong, feeds...)
	c.wait(blockTime)
	c.expectHidden(wrong, feeds...)

	round := c.push(3100)
	c.expectHidden(wrong, feeds...)
	c.wait(blockTime)
	c.expectCopy(feeds[0], 3100, round)
	for _, feed := range feeds {
		feed.expectPrice(3100, round)
		feed.expect("NoDataPresent", "getRoundData", id(wrong))
	}
}

// A revoke resets a pair's timestamps, but must not reopen the time before its resume.
func TestContractAcceptsOnlyPricesObservedAfterResume(t *testing.T) {
	t.Parallel()
	for name, then := range map[string]func(*oracle){
		"no revoke":                    func(*oracle) {},
		"revoke with the same signers": (*oracle).revoke,
		"revoke with new signers":      (*oracle).replaceSigners,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newOracle(t)
			c.push(3000)
			c.wait(blockTime)
			c.pauseAndResume("ETH-USD")
			round, first := c.now, c.now.Add(time.Second)
			c.wait(blockTime)
			then(c)

			early := c.sign(round, first.Add(-time.Millisecond))
			c.expect("NothingNew", "update", early)
			c.expect("TooOld", "read", "ETH-USD", early)
			c.expect("TooOld", "readMany", []string{"ETH-USD"}, early)

			timely := c.sign(round, first)
			c.expect(priceOf(timely), "read", "ETH-USD", timely)
			c.expect(done, "update", timely)
			c.wait(blockTime)
			c.expect(priceOf(timely), "latest", "ETH-USD")
		})
	}
}

func TestContractRevokeKeepsPairPaused(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	feed := c.linkedFeed("ETH-USD", 0)
	c.expect(done, "pause", "ETH-USD")
	for _, revoke := range []func(){c.revoke, c.replaceSigners} {
		revoke()
		round := c.push(3000)
		c.wait(blockTime)
		c.expect("[true]", "paused", "ETH-USD")
		c.expectHidden(round, feed)
	}
}

func TestContractStatusDescribesEachPair(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	feed := c.linkedFeed("ETH-USD", 8)
	c.pauseAndResume("BTC-USD")
	resumed := c.now
	c.expect(done, "pause", "ETH-USD")
	round := c.push(3000)
	expectStatus := func(newest string) {
		t.Helper()
		want := fmt.Sprintf("[[{{%s} true 0 %s} {{0 0 0} false %d %s} {{0 0 0} false 0 %[4]s}]]",
			newest, feed.address, resumed.Unix(), common.Address{})
		c.expect(want, "status", []string{"ETH-USD", "BTC-USD", "SOL-USD"})
	}
	expectStatus(entry(3000, round))
	c.replaceSigners()
	expectStatus("0 0 0")
}

// A guardian may type the name into a wallet, and a pause of "eth-usd" would look like a success.
func TestContractRejectsAMistypedPairInPauseAndAddFeed(t *testing.T) {
	t.Parallel()
	c := newChain(t).gossipPrice(forge.Keys(t, 4), 3)
	for _, pair := range []string{"eth-usd", "ETH/USD", "ETH-USD ", "ETH–USD", "A@-B", "A[-B", "A:-B", "A,B", "A.B"} {
		c.expect("BadPair", "pause", pair)
		c.expect("BadPair", "addFeed", pair, uint8(8))
	}
	c.expect(done, "pause", "AZ09-AZ09")
	c.expect(done, "addFeed", "AZ09-AZ09", uint8(8))
}
