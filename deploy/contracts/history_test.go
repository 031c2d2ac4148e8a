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

// stored is a price that the contract has accepted.
type stored struct {
	usd      int64
	round    time.Time
	storedAt time.Time
}

func (s stored) found() string { return "[true {" + entry(s.usd, s.round) + "}]" }

// history pairs a contract with a model of it: a plain list of the prices that it has accepted.
type history struct {
	*contract
	keys    []signing.Key
	prices  []stored  // since the last revoke
	newest  time.Time // the last stored round, even if revoke has cleared it
	paid    int       // history slots paid for
	minKept int       // how many of the newest prices the contract must still have
}

func newHistory(t *testing.T) *history {
	t.Helper()
	keys := forge.Keys(t, 1)
	return &history{contract: newChain(t).gossipPrice(keys, 1), keys: keys, paid: 2}
}

// push stores a price for the round that started the given time ago, unless that round is not new.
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
	h.minKept = 0
}

func (h *history) tryRound(round time.Time) string {
	return h.result("tryRound", "ETH-USD", big.NewInt(round.Unix()))
}

// compare checks the contract's prices against the model, newest first, and returns how many it has kept.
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
	until := newest.round // the last second that the price covers
	for i := len(seen) - 1; i >= 0 && h.tryRound(until) != notFound; i-- {
		h.expect(seen[i].found(), "tryRound", "ETH-USD", big.NewInt(until.Unix()))
		h.expect(seen[i].found(), "tryRound", "ETH-USD", big.NewInt(seen[i].round.Unix()))
		until = seen[i].round.Add(-time.Second)
		kept++
	}
	h.expect(notFound, "tryRound", "ETH-USD", big.NewInt(until.Unix()))
	return kept
}

// After any sequence of update, keep and revoke, the contract has exactly the newest prices, without gaps.
func TestContractHistoryMatchesModel(t *testing.T) {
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
			if kept < h.minKept || kept < min(2, len(h.prices)) || kept > h.paid || t.Failed() {
				t.Fatalf("seed %d, step %d: %d prices kept, want %d to %d and no earlier failure",
					seed, step, kept, max(h.minKept, min(2, len(h.prices))), h.paid)
			}
			h.minKept = kept
		}
	}
}

// The ring buffer grows to the size that was paid for, and no update has to write to an empty slot.
func TestContractKeepGrowsHistoryAtConstantGas(t *testing.T) {
	t.Parallel()
	h := newHistory(t)
	h.push(1, time.Second)
	var costs []uint64
	for _, size := range []int{2, 5, 260} {
		h.keep(size)
		for range size + 5 { // the existing slots fill up first
			h.wait(blockTime)
			h.push(3000, time.Second)
			costs = append(costs, h.last.UsedGas)
		}
		if kept := h.compare(); kept != size {
			t.Errorf("%d prices are kept, want %d", kept, size)
		}
	}
	if slices.Max(costs)-slices.Min(costs) > 5_000 { // an empty slot costs 17,100 more
		t.Errorf("gas per update = %v, want a spread of at most 5,000", costs)
	}
}
