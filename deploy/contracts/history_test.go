package contracts_test

import (
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/test/forge"
)

const notFound = "[false {0 0 0}]"

// stored is a price that the contract has taken.
type stored struct {
	usd      int64
	round    time.Time
	storedAt time.Time
}

func (s stored) found() string { return "[true {" + entry(s.usd, s.round) + "}]" }

// history is a contract, and a plain list of the prices that it has taken.
type history struct {
	*contract
	keys   []signing.Key
	prices []stored  // since the last revoke
	newest time.Time // the last stored round, even if revoke has cleared it
	paid   int       // slots
	sure   int       // how many of the newest prices the contract must have
}

func newHistory(t *testing.T) *history {
	t.Helper()
	keys := forge.Keys(t, 1)
	return &history{contract: newChain(t).gossipPrice(keys, 1), keys: keys, paid: 2}
}

// push stores a price of a round that began some seconds ago, if that is new.
func (h *history) push(usd int64, ago time.Duration) {
	h.t.Helper()
	next := stored{usd: usd, round: h.now.Add(-ago), storedAt: h.now}
	last := len(h.prices) - 1
	if last >= 0 && !next.round.After(h.prices[last].round) {
		return
	}
	if next.round.Before(h.newest) {
		h.expect("NothingNew", "update", eth(h.t, usd, next.round, h.keys...))
		return
	}
	h.newest = next.round
	h.expect(done, "update", eth(h.t, usd, next.round, h.keys...))
	if last >= 0 && h.prices[last].storedAt.Equal(h.now) {
		h.prices[last] = next
		return
	}
	h.prices = append(h.prices, next)
}

func (h *history) keep(prices int) {
	h.t.Helper()
	h.expect(done, "keep", "ETH-USD", uint16(prices))
	h.paid = max(h.paid, prices)
}

func (h *history) revoke() {
	h.t.Helper()
	h.expect(done, "revoke", addressesOf(h.keys), uint8(1), maxAgeArgument)
	h.prices = nil
	h.sure = 0
}

func (h *history) tryRound(round time.Time) string {
	return h.answer("tryRound", "ETH-USD", big.NewInt(round.Unix()))
}

// compare asks for all prices, the newest first, and returns how many the contract has.
func (h *history) compare() (kept int) {
	h.t.Helper()
	seen := h.prices
	if len(seen) > 0 && seen[len(seen)-1].storedAt.Equal(h.now) {
		seen = seen[:len(seen)-1]
		kept++
	}
	if len(seen) == 0 {
		h.expect(notFound, "tryLatest", "ETH-USD")
		h.expect(notFound, "tryRound", "ETH-USD", big.NewInt(h.now.Unix()))
		return kept
	}
	newest := seen[len(seen)-1]
	h.expect(newest.found(), "tryLatest", "ETH-USD")
	h.expect(notFound, "tryRound", "ETH-USD", big.NewInt(newest.round.Unix()+1))
	until := newest.round // the last second that the price stands for
	for i := len(seen) - 1; i >= 0 && h.tryRound(until) != notFound; i-- {
		h.expect(seen[i].found(), "tryRound", "ETH-USD", big.NewInt(until.Unix()))
		h.expect(seen[i].found(), "tryRound", "ETH-USD", big.NewInt(seen[i].round.Unix()))
		until = seen[i].round.Add(-time.Second)
		kept++
	}
	h.expect(notFound, "tryRound", "ETH-USD", big.NewInt(until.Unix()))
	return kept
}

// Whatever is pushed, kept and revoked, the contract has the newest prices without a gap, and no others.
func TestHistory(t *testing.T) {
	t.Parallel()
	for seed := range uint64(historySeeds) {
		random := rand.New(rand.NewPCG(seed, 0))
		h := newHistory(t)
		for step := range 120 {
			switch n := random.IntN(100); {
			case n < 50:
				h.push(int64(1+step), time.Duration(1+random.IntN(12))*time.Second)
			case n < 92:
				h.wait(blockTime)
			case n < 98:
				h.keep(random.IntN(4 + step/10))
			default:
				h.revoke()
			}
			kept := h.compare()
			if kept < h.sure || kept < min(2, len(h.prices)) || kept > h.paid || t.Failed() {
				t.Fatalf("seed %d, step %d: %d prices are kept, before %d, paid %d", seed, step, kept, h.sure, h.paid)
			}
			h.sure = kept
		}
	}
}

// The ring grows to the size that was paid for, and no price has to write to an empty slot.
func TestKeep(t *testing.T) {
	t.Parallel()
	h := newHistory(t)
	h.push(1, time.Second)
	var costs []uint64
	for _, size := range []int{2, 5, 260} {
		h.keep(size)
		for range size + 5 { // the room of before is used up first
			h.wait(blockTime)
			h.push(3000, time.Second)
			costs = append(costs, h.last.UsedGas)
		}
		if kept := h.compare(); kept != size {
			t.Errorf("%d prices are kept, want %d", kept, size)
		}
	}
	if slices.Max(costs)-slices.Min(costs) > 5_000 { // an empty slot costs 17,100 more
		t.Errorf("prices cost %v", costs)
	}
}
