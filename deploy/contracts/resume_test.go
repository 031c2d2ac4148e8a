package contracts_test

import (
	"fmt"
	"math/big"
	"testing"
	"time"
)

func TestContractMistakenPauseLosesNothing(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	first := c.push(3000)
	c.expect(done, "pause", "ETH-USD")
	second := c.push(3100)
	c.wait(blockTime)
	c.resume("ETH-USD", never, never)
	for _, feed := range c.feeds() {
		feed.expectPrice(firstID+1, 3100, second)
		feed.expectRound(firstID, 3000, first)
	}
	c.expect(latest(3000, first), "verify", "ETH-USD", eth(t, 3000, first, c.keys...))
}

// In a quiet market, the network may not sign another price for an hour.
func TestContractResumeShowsALoneRightPriceAndAPreviousRoundAtOnce(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	c.push(3000)
	wrong := c.push(1)
	c.expect(done, "pause", "ETH-USD")
	right := c.push(3100)
	c.wait(blockTime)
	c.resume("ETH-USD", wrong, wrong)
	c.expectEvents(fmt.Sprint("Resumed ETH-USD ", []any{wrong.Unix(), wrong.Unix()}))
	const renumbered = firstID + 4
	for _, feed := range c.feeds() {
		feed.expectPrice(renumbered, 3100, right)
		feed.expectRound(renumbered-1, 3100, right)
		for id := range int64(renumbered - 1) {
			feed.expect("NoDataPresent", "getRoundData", big.NewInt(id))
		}
	}
}

func TestContractResumeKeepsTheIDsOfSeveralRightPrices(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	wrong, first, second := c.push(1), c.push(3000), c.push(3100)
	c.wait(blockTime)
	c.withdraw("ETH-USD", wrong, wrong)
	feed := c.feed("ETH-USD")
	feed.expectPrice(firstID+2, 3100, second)
	feed.expectRound(firstID+1, 3000, first)
	feed.expect("NoDataPresent", "getRoundData", big.NewInt(firstID))
}

func TestContractResumeHidesAPriceOfItsOwnBlock(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	wrong, right := c.push(1), c.push(3000)
	c.withdraw("ETH-USD", wrong, wrong)
	c.expectHidden(wrong, c.feeds()...)
	c.wait(time.Second)
	c.expect(latest(3000, right), "latest", "ETH-USD")
}

// The last wrong round was never pushed. No later call may reopen it.
func TestContractNeverAcceptsAWrongRoundAgain(t *testing.T) {
	t.Parallel()
	for name, then := range map[string]func(*oracle){
		"nothing":                      func(*oracle) {},
		"revoke with the same signers": (*oracle).revoke,
		"revoke with new signers":      (*oracle).replaceSigners,
		"a mistaken pause":             func(c *oracle) { c.withdraw("ETH-USD", never, never); c.replaceSigners() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newOracle(t)
			first := c.push(1)
			last := first.Add(time.Second)
			c.withdraw("ETH-USD", first, last)
			c.wait(blockTime)
			then(c)
			c.expectHidden(first, c.feeds()...)

			wrong := c.sign(last, last.Add(5*time.Second)) // observed late in its round
			c.expect("NothingNew", "update", wrong)
			c.expect("TooOld", "read", "ETH-USD", wrong)
			c.expect("TooOld", "readMany", []string{"ETH-USD"}, wrong)
			c.expect("TooOld", "verify", "ETH-USD", wrong)

			right := c.sign(last.Add(time.Second), last) // signed before the resume, by a clock that is slow
			c.expect(priceOf(right), "read", "ETH-USD", right)
			c.expect(done, "update", right)
			c.wait(blockTime)
			c.expect(priceOf(right), "latest", "ETH-USD")
		})
	}
}

// A resume waits in a multisig. Meanwhile the source fails again, and the guardian repeats the pause.
func TestContractQueuedResumeCannotEndALaterPause(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	c.expect(done, "pause", "ETH-USD")
	queued := c.resumeArgs(never, never, "ETH-USD")
	c.expect(done, "pause", "ETH-USD")
	c.expect("PausedAgain", "resume", queued...)

	queued = c.resumeArgs(never, never, "ETH-USD")
	c.expect(done, "pause", "BTC-USD") // another pair's emergency is no obstacle
	c.expect(done, "resume", queued...)
	c.expect(done, "pause", "ETH-USD")
	c.expect("PausedAgain", "resume", queued...)
}

func TestContractResumeRejectsInvalidCalls(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	c.expect(done, "pause", "XRP-USD") // it has no feed, which would check the times too
	c.expect("NotPaused", "resume", c.resumeArgs(never, never, "XRP-USD", "BTC-USD")...)
	c.expect("BadSettings", "resume", c.resumeArgs(c.now, c.now.Add(-time.Second), "XRP-USD")...)
	c.expect("BadSettings", "resume", c.resumeArgs(c.now, c.now.Add(time.Second), "XRP-USD")...)
	c.expect("BadSettings", "resume", []string{"XRP-USD"}, uint32(0), uint32(0), uint64(2))
}
