package contracts_test

import (
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/test/forge"
)

func TestContractVerifyReturnsReportsOwnPriceAtAnyAge(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	r := c.sign(c.now, c.now.Add(1234*time.Millisecond))
	c.wait(blockTime)
	c.expect(priceOf(r), "verify", "ETH-USD", r)
	c.expect("[[{0 0 0}]]", "newest", []string{"ETH-USD"})

	newer := c.push(3000)
	c.expect(latest(3000, newer), "read", "ETH-USD", r)
	c.expect(priceOf(r), "verify", "ETH-USD", r)

	c.wait(10 * year)
	c.expect("TooOld", "read", "ETH-USD", r)
	c.expect(priceOf(r), "verify", "ETH-USD", r)
}

// Retired keys could sign any date, so the round doesn't select the signers, as it does for read.
func TestContractVerifyAcceptsOnlyCurrentSigners(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 8)
	leaving, joining := keys[:4], keys[4:]
	c := newChain(t).gossipPrice(leaving, 3)
	round := c.now
	date := round.Add(time.Minute)
	c.schedule(joining, 4, date)

	c.now = date.Add(-time.Second)
	c.expect(latest(3000, round), "verify", "ETH-USD", eth(t, 3000, round, leaving[1:]...))
	c.expect("NotASigner", "verify", "ETH-USD", eth(t, 3000, round, joining...))

	c.now = date
	c.expect("NotASigner", "verify", "ETH-USD", eth(t, 3000, round, leaving...))
	c.expect("TooFewSignatures", "verify", "ETH-USD", eth(t, 3000, round, joining[1:]...))
	c.expect(latest(3000, round), "verify", "ETH-USD", eth(t, 3000, round, joining...))
}

func TestContractVerifyRejectsOnlyTheWrongRounds(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	start := c.now
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
	c.wait(blockTime)
	c.withdraw("ETH-USD", at(5), at(5))
	c.withdraw("ETH-USD", at(1), at(3))
	c.revoke()
	for second, isWrong := range []bool{false, true, true, true, false, true, false} {
		want := latest(3280, at(second))
		if isWrong {
			want = "TooOld"
		}
		c.expect(want, "verify", "ETH-USD", c.sign(at(second), at(second)))
	}
}

func TestContractVerifyIgnoresOtherPairsPause(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	r := c.sign(c.now, c.now)
	c.wait(blockTime)
	c.expect(done, "pause", "BTC-USD")
	c.expect(priceOf(r), "verify", "ETH-USD", r)
	c.resume("BTC-USD", never, c.now)
	c.expect(priceOf(r), "verify", "ETH-USD", r)
}

func TestContractVerifyRejectsInvalidReports(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	round := c.now
	c.wait(blockTime)
	c.expect("NotASigner", "verify", "BTC-USD", c.sign(round, round))
	c.expect("OfTheFuture", "verify", "ETH-USD", c.sign(c.now.Add(time.Second), round))
	c.expect("OfTheFuture", "verify", "ETH-USD", c.sign(round, c.now))

	tampered := c.sign(round, round)
	tampered.Prices[0].Price = common.Big1
	c.expect("NotASigner", "verify", "ETH-USD", tampered)

	batch := report(t, certify(t, network, round, round, prices, c.keys...), "BTC-USD", "ETH-USD")
	c.expect("NoPrice", "verify", "BTC-USD", batch)
}
