package contracts_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/forge"
)

func TestContractStoresOnlyNewerRounds(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 4)
	c := newChain(t).gossipPrice(keys, 3)
	round := c.now
	c.wait(blockTime)
	c.expect(done, "update", eth(t, 3280, round, keys...))
	c.wait(blockTime)

	second := time.Second
	for what, times := range map[string]struct{ round, observedAt time.Duration }{
		"the same round":               {0, 0},
		"the same round, seen later":   {0, second},
		"an earlier round, seen later": {-second, second},
		"a later round, seen earlier":  {second, -time.Millisecond},
	} {
		certificate := certify(t, network, round.Add(times.round), round.Add(times.observedAt), prices, keys...)
		r := report(t, certificate, "ETH-USD")
		if got := c.result("update", r); got != "NothingNew" {
			t.Errorf("%s: update = %s, want NothingNew", what, got)
		}
		c.expect(latest(3280, round), "read", "ETH-USD", r) // never older than what is stored
	}

	next := round.Add(second)
	c.expect(latest(3300, next), "read", "ETH-USD", eth(t, 3300, next, keys...))
	c.expect(latest(3280, round), "latest", "ETH-USD") // read has stored nothing
	seenAsBefore := certify(t, network, next, round, prices, keys...)
	c.expect(done, "update", report(t, seenAsBefore, "ETH-USD"))
	c.wait(maxAge)
	c.expect("TooOld", "read", "ETH-USD", eth(t, 3300, next, keys...))
}

// Pushing some of a round's pairs must not block the others.
func TestContractUpdatesPairsIndependently(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 4)
	c := newChain(t).gossipPrice(keys, 3)
	round := c.now
	c.wait(blockTime)
	c.expect(done, "update", eth(t, 3000, round, keys...))
	all := report(t, certify(t, network, round, round, prices, keys...), "BTC-USD", "ETH-USD", "SOL-USD")
	c.expect(done, "update", all)
	c.expectEvents("PriceStored BTC-USD "+latest(91250, round), "PriceStored SOL-USD "+latest(142, round))
	want := fmt.Sprintf("[[{%s} {0 0 0} {%s}]]", entry(3000, round), entry(91250, round))
	c.expect(want, "newest", []string{"ETH-USD", "XRP-USD", "BTC-USD"})
}

func TestContractDelaysPriceUntilNextBlock(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 4)
	c := newChain(t).gossipPrice(keys, 3)
	first := c.now
	c.wait(blockTime)
	c.expect(done, "update", eth(t, 3000, first, keys...))
	c.expect("NoPrice", "latest", "ETH-USD")
	c.expect("[false {0 0 0}]", "tryLatest", "ETH-USD")

	// A recent low and a recent high arrive in the same block. Readers in that block see neither.
	c.wait(blockTime)
	low := first.Add(time.Second)
	high := first.Add(2 * time.Second)
	c.expect(done, "update", eth(t, 2986, low, keys...))
	c.expect(latest(3000, first), "latest", "ETH-USD")
	c.expect(done, "update", eth(t, 3014, high, keys...))
	c.expectEvents("PriceStored ETH-USD " + latest(3014, high))
	c.expect(latest(3000, first), "latest", "ETH-USD")

	c.wait(time.Second)
	c.expect(latest(3014, high), "latest", "ETH-USD")
}

func TestContractReadManyReturnsNewestPerPair(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 4)
	c := newChain(t).gossipPrice(keys, 3)
	round := c.now
	later := round.Add(time.Second)
	c.wait(blockTime)
	c.expect(done, "update", eth(t, 3300, later, keys...))
	all := report(t, certify(t, network, round, round, prices, keys...), "BTC-USD", "ETH-USD", "SOL-USD")
	want := fmt.Sprintf("[[{%s} {%s} {%s}]]", entry(142, round), entry(3300, later), entry(91250, round))
	c.expect(want, "readMany", []string{"SOL-USD", "ETH-USD", "BTC-USD"}, all)
	c.expect("[[{"+entry(142, round)+"}]]", "readMany", []string{"SOL-USD"}, all)
	c.expect("NoPrice", "read", "BTC-USD", all)
}

// If a report isn't newer than the stored price, read returns the stored price only while it is within maxAge.
func TestContractReadNeverExceedsMaxAge(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 4)
	for name, offset := range map[string]time.Duration{"same round": 0, "earlier round": -time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newChain(t).gossipPrice(keys, 3)
			round := c.now
			c.wait(blockTime)
			c.expect(done, "update", eth(t, 3000, round, keys...))
			observedAt := round.Add(30 * time.Second)
			r := report(t, certify(t, network, round.Add(offset), observedAt, prices, keys...), "ETH-USD")

			c.now = round.Add(maxAge)
			c.expect(latest(3000, round), "read", "ETH-USD", r)
			c.wait(time.Second)
			fresh := fmt.Sprint(r.Prices[0].Price, r.Round, r.ObservedAt)
			c.expect("["+fresh+"]", "read", "ETH-USD", r)
			c.expect("[[{"+fresh+"}]]", "readMany", []string{"ETH-USD"}, r)
		})
	}
}
