package contracts_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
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
		feed.expectNoPrice()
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
	signers := addressesOf(c.spare[:1])
	for method, args := range map[string][]any{
		"resume":            {[]string{"ETH-USD"}, uint32(0), uint32(0), uint64(1)},
		"ban":               {signers},
		"handOver":          {stranger},
		"setGuardian":       {stranger},
		"addFeed":           {"ETH-USD", uint8(8)},
		"configure":         {signers, uint8(1), maxAgeArgument},
		"revoke":            {signers, uint8(1), maxAgeArgument},
		"schedule":          {signers, uint8(1), unix(c.now)},
		"transferOwnership": {guardian},
		"acceptOwnership":   nil,
	} {
		c.expect(unauthorized, method, args...)
	}
}

func TestContractPauseHidesEveryPriceAtOnce(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	feeds := c.feeds()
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
	paused, other := c.feed("ETH-USD"), c.feed("BTC-USD")
	c.expect(done, "pause", "ETH-USD")
	round := c.now
	c.wait(blockTime)
	batch := report(t, certify(t, network, round, round, prices, c.keys...), "BTC-USD", "ETH-USD")
	c.expect(done, "update", batch)
	c.expectEvents("PriceStored BTC-USD "+latest(91250, round), "PriceStored ETH-USD "+latest(3280, round))
	c.wait(blockTime)

	c.expectHidden(round, paused)
	c.expect("[[{"+entry(3280, round)+"}]]", "newest", []string{"ETH-USD"})
	other.expectPrice(firstID, 91250, round)
	c.expect("[[{"+entry(91250, round)+"}]]", "readMany", []string{"BTC-USD"}, batch)
	c.expect("NoPrice", "readMany", []string{"BTC-USD", "ETH-USD"}, batch)
}

func TestContractPausesSeveralPairsInOneCall(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	pairs := []string{"ETH-USD", "XRP-USD"} // the second has no feed
	c.expectAs(stranger, unauthorized, "pauseMany", pairs)
	c.expect(done, "setGuardian", guardian)
	c.expectAs(guardian, done, "pauseMany", pairs)
	c.expectEvents("Paused ETH-USD []", "Paused XRP-USD []")
	c.expect("[false]", "paused", "BTC-USD")
	c.expect("[true]", "paused", "XRP-USD")
	c.expect(done, "resume", c.resumeArgs(never, never, pairs...)...)
	c.expectEvents("Resumed ETH-USD [0 0]", "Resumed XRP-USD [0 0]")
	c.expect("[false]", "paused", "XRP-USD")
}

// The previous owner may have been a thief.
func TestContractNewOwnerHasNoGuardian(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	c.expect(done, "setGuardian", guardian)
	c.expect(done, "transferOwnership", stranger)
	c.expectAs(stranger, done, "acceptOwnership")
	c.expectAs(guardian, unauthorized, "pause", "ETH-USD")
}

func TestContractStatusDescribesEachPair(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	wrong := c.now
	c.withdraw("BTC-USD", wrong, wrong)
	c.expect(done, "pause", "ETH-USD")
	round := c.push(3000)
	expectStatus := func(newest string) {
		t.Helper()
		want := fmt.Sprintf("[[{{%s} true 0 %s} {{0 0 0} false %d %s} {{0 0 0} false %d %s}]]",
			newest, c.feed("ETH-USD").address, wrong.Unix(), c.feed("BTC-USD").address, math.MaxUint32, common.Address{})
		c.expect(want, "status", []string{"ETH-USD", "BTC-USD", "XRP-USD"})
	}
	expectStatus(entry(3000, round))
	c.replaceSigners()
	expectStatus("0 0 0")
}

// A guardian may type the name into a wallet, and a pause of "ETHUSD" would look like a success.
func TestContractRejectsAMistypedPairInPauseAndAddFeed(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	for _, pair := range []string{
		"", "-", "ETH", "ETHUSD", "ETH-", "-USD", "ETH/USD", "eth-usd", "ETH-USD ", "ETH--USD", "ETH-USD-X", "ETH–USD",
		"ABCDEFGHIJKLM-USD", "ETH-ABCDEFGHIJKLM", "A@-B", "A[-B", "A/-B", "A:-B", "A,B", "A.B",
	} {
		c.expect("BadPair", "pause", pair)
		c.expect("BadPair", "addFeed", pair, uint8(8))
	}
	const longest = "AZ09AZ09AZ09-AZ09AZ09AZ09"
	c.expect(done, "pause", longest)
	c.addFeed(longest, 8).expect("["+longest+"]", "description")
}
