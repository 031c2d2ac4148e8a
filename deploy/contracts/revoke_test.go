package contracts_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/test/forge"
)

// An attacker with a quorum of stolen keys has signed a price of $1 for the current round. The new signers' latest
// price is older, and in a quiet market they may not sign another for an hour.
func TestContractRevokeReplacesForgedPricesAtOnce(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 7)
	stolen, honest := keys[:3], keys[3:]
	c := newChain(t).gossipPrice(keys[:4], 3)
	feed := c.feed("ETH-USD")
	round := c.now
	for _, forged := range []time.Time{round, round.Add(time.Second)} {
		c.wait(blockTime)
		c.expect(done, "update", eth(t, 1, forged, stolen...))
	}
	c.schedule(stolen, 3, c.now.Add(time.Hour))

	settings := []any{addressesOf(honest), uint8(3), 2 * maxAgeArgument}
	c.expect(done, "revoke", settings...)
	var events []string
	for _, key := range stolen {
		events = append(events, fmt.Sprint("Banned ", []any{key.Address()}))
	}
	c.expectEvents(append(events, "Revoked []", fmt.Sprint("Configured ", settings))...)
	c.expect(fmt.Sprint(settings), "settings")
	c.expectTerms(term(0, 3, honest))
	c.expect("[[{0 0 0}]]", "newest", []string{"ETH-USD"})
	feed.expectNoPrice()
	c.expect("NotASigner", "update", eth(t, 1, round, stolen...))

	c.expect(latest(3000, round), "read", "ETH-USD", eth(t, 3000, round, honest...))
	c.expect(done, "update", eth(t, 3000, round, honest...))
	feed.expectNoPrice()
	c.wait(blockTime)
	feed.expectPrice(firstID+3, 3000, round)
	feed.expectRound(firstID+2, 3000, round)
}

func TestContractRevokeClearsEveryFeed(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	certificate := certify(t, network, c.now, c.now, prices, c.keys...)
	c.wait(blockTime)
	c.expect(done, "update", report(t, certificate, "BTC-USD", "ETH-USD", "SOL-USD"))
	c.wait(blockTime)
	c.replaceSigners()
	for range 2 { // in the block of the revoke, and in the next
		for _, pair := range []string{"BTC-USD", "ETH-USD", "SOL-USD"} {
			c.feed(pair).expectNoPrice()
		}
		c.wait(blockTime)
	}
}

// The signers that remain are still a quorum, so their old reports are still validly signed.
func TestContractRevokeRejectsOlderPrices(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 4)
	c := newChain(t).gossipPrice(keys, 3)
	round := c.now.Add(time.Minute)
	old := eth(t, 3500, round.Add(-time.Second), keys[:3]...)
	c.now = round.Add(blockTime)
	cleared := eth(t, 3000, round, keys[:3]...)
	c.expect(done, "update", cleared)
	for range 2 {
		c.wait(blockTime)
		c.expect(done, "revoke", addressesOf(keys[:3]), uint8(3), maxAgeArgument)
		c.expect("NothingNew", "update", old)
		c.expect("TooOld", "read", "ETH-USD", old)
		c.expect("TooOld", "readMany", []string{"ETH-USD"}, old)
	}
	// The cleared price itself is accepted, so consumers don't have to wait for the next round.
	c.expect(latest(3000, round), "read", "ETH-USD", cleared)
	c.expect(done, "update", cleared)
}

// The members are the keys 1, 3, 5 and 7, with a quorum of three. The keys 2, 4 and 6 are only scheduled.
func TestContractRevokeBansExactlyTheSignersLeftOut(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 9)
	pick := func(indexes ...int) (picked []signing.Key) {
		for _, i := range indexes {
			picked = append(picked, keys[i])
		}
		return picked
	}
	for name, revoke := range map[string]struct {
		signers, banned []int
		older           string // the result of an update with a price from before the cleared one
	}{
		"all remain":             {[]int{1, 3, 5, 7}, nil, "NothingNew"},
		"the first three remain": {[]int{0, 1, 3, 5}, []int{7}, "NothingNew"},
		"the last three remain":  {[]int{3, 5, 7, 8}, []int{1}, "NothingNew"},
		"two remain":             {[]int{0, 1, 2, 7}, []int{3, 5}, "NothingNew"},
		"one remains":            {[]int{0, 4, 7, 8}, []int{1, 3, 5}, done},
		"none remains":           {[]int{0, 2, 4, 6}, []int{1, 3, 5, 7}, done},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			members, signers := pick(1, 3, 5, 7), pick(revoke.signers...)
			c := newChain(t).gossipPrice(members, 3)
			c.schedule(pick(2, 4, 6), 3, c.now.Add(time.Hour))
			round := c.now
			c.wait(blockTime)
			c.expect(done, "update", eth(t, 3000, round, members...))
			c.expect(done, "revoke", addressesOf(signers), uint8(3), maxAgeArgument)
			for i, key := range addressesOf(keys) {
				c.expect(fmt.Sprint([]any{slices.Contains(revoke.banned, i)}), "isBanned", key)
			}
			c.expect(revoke.older, "update", eth(t, 3500, round.Add(-time.Second), signers...))
		})
	}
}

// The keys that left long ago can't have forged the cleared price, so they are no reason to accept an older one.
func TestContractRevokeIgnoresTheQuorumOfAnExpiredTerm(t *testing.T) {
	t.Parallel()
	for since, want := range map[time.Duration]string{maxAge - time.Second: done, maxAge: "NothingNew"} {
		c := newOracle(t)
		c.keys = c.spare[:1]
		c.schedule(c.keys, 1, c.now)
		c.wait(since - blockTime)
		round := c.push(3000)
		c.revoke()
		c.expect(want, "update", eth(t, 2500, round.Add(-time.Second), c.keys...))
	}
}

// A call that was queued before the revocation still lists the stolen key.
func TestContractBannedKeyNeverReturns(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(c *oracle, stolen, others []common.Address){
		"revoke": func(c *oracle, _, others []common.Address) {
			c.expect(done, "revoke", others, uint8(1), maxAgeArgument)
		},
		"revoke after the key's term": func(c *oracle, _, others []common.Address) {
			c.expect(done, "schedule", others, uint8(1), unix(c.now))
			c.expect(done, "revoke", others, uint8(1), maxAgeArgument)
		},
		"configure and ban": func(c *oracle, stolen, others []common.Address) {
			c.expect("BannedKey", "ban", stolen) // it can still sign
			c.expect(done, "configure", others, uint8(1), maxAgeArgument)
			c.expect(done, "ban", stolen)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newOracle(t)
			stolen := addressesOf(c.keys)
			remove(c, stolen, addressesOf(c.spare[:1]))
			c.expect("BannedKey", "configure", stolen, uint8(1), maxAgeArgument)
			c.expect("BannedKey", "revoke", stolen, uint8(1), maxAgeArgument)
			c.expect("BannedKey", "schedule", stolen, uint8(1), unix(c.now.Add(time.Hour)))
		})
	}
}

func TestContractRevokeKeepsPairPaused(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	c.expect(done, "pause", "ETH-USD")
	for _, revoke := range []func(){c.revoke, c.replaceSigners} {
		revoke()
		round := c.push(3000)
		c.wait(blockTime)
		c.expect("[true]", "paused", "ETH-USD")
		c.expectHidden(round, c.feeds()...)
	}
}

// An RPC estimates gas in the latest block, which may be that of an earlier emergency call. A waiting resume can also
// be mined between the estimate and a repeated pause.
func TestContractEmergencyCallsCostTheSameInEveryState(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	pairs := []string{"ETH-USD", "XRP-USD"} // the second has no feed
	pause := func() { c.expect(done, "pauseMany", pairs) }
	pause()
	for name, call := range map[string]func(){"revoke": c.revoke, "pause": pause} {
		var costs []uint64
		resume := func() {
			pause()
			c.expect(done, "resume", c.resumeArgs(never, never, pairs...)...)
		}
		for _, before := range []func(){call, resume, pause, func() { c.wait(blockTime) }, func() { c.push(3000) }} {
			before()
			call()
			costs = append(costs, c.last.MaxUsedGas)
		}
		if slices.Min(costs) != slices.Max(costs) {
			t.Errorf("gas of %s = %v, want it to be constant", name, costs)
		}
	}
}
