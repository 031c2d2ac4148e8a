package contracts_test

import (
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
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
	*oracle
	feed   *contract
	prices []stored         // those that no revoke or resume has withdrawn
	cutoff time.Time        // the next price must be from a later round
	named  map[int64]string // what each round ID has returned so far
}

// push stores a price for the round that started the given time ago, unless that round is not new.
func (h *history) push(usd int64, ago time.Duration) {
	h.t.Helper()
	next := stored{usd: usd, round: h.now.Add(-ago), storedAt: h.now}
	if !next.round.After(h.cutoff) {
		h.expect("NothingNew", "update", eth(h.t, usd, next.round, h.keys...))
		return
	}
	h.expect(done, "update", eth(h.t, usd, next.round, h.keys...))
	h.cutoff = next.round
	h.prices = slices.DeleteFunc(h.prices, func(s stored) bool { return s.storedAt.Equal(h.now) })
	h.prices = append(h.prices, next)
}

func (h *history) revoke() {
	h.t.Helper()
	h.oracle.revoke()
	if len(h.prices) > 0 {
		h.cutoff = h.cutoff.Add(-time.Second)
	}
	h.prices = nil
}

func (h *history) withdraw(until time.Time) {
	h.t.Helper()
	h.oracle.withdraw("ETH-USD", until, until)
	h.prices = slices.DeleteFunc(h.prices, func(s stored) bool { return !s.round.After(until) })
	if until.After(h.cutoff) {
		h.cutoff = until
	}
}

// compare checks the contract and its feed against the model, newest price first.
func (h *history) compare() {
	h.t.Helper()
	seen := slices.Clone(h.prices[max(0, len(h.prices)-32):])
	seen = slices.DeleteFunc(seen, func(s stored) bool { return s.storedAt.Equal(h.now) })
	if len(seen) == 0 {
		h.expect(notFound, "tryLatest", "ETH-USD")
		h.expect(notFound, "tryRound", "ETH-USD", id(h.now))
		h.feed.expect("NoPrice", "latestRoundData")
		return
	}
	newest := seen[len(seen)-1]
	h.expect(newest.found(), "tryLatest", "ETH-USD")
	h.expect(notFound, "tryRound", "ETH-USD", id(newest.round.Add(time.Second)))
	until := newest.round // the last second that the price covers
	for _, s := range slices.Backward(seen) {
		h.expect(s.found(), "tryRound", "ETH-USD", id(until))
		until = s.round.Add(-time.Second)
	}
	h.expect(notFound, "tryRound", "ETH-USD", id(until))
	h.compareIDs(seen)
}

func (h *history) compareIDs(seen []stored) {
	h.t.Helper()
	values, err := h.feed.call("latestRound")
	if err != nil {
		h.t.Fatal(err)
	}
	latest, _ := values[0].(*big.Int)
	if len(h.prices) == 1 {
		seen = append(seen, seen[0]) // consumers always have a previous round
	}
	for age := range seen {
		s, roundID := seen[len(seen)-1-age], latest.Int64()-int64(age)
		h.feed.expectRound(int(roundID), s.usd, s.round)
		if before, isKnown := h.named[roundID]; isKnown && before != s.found() {
			h.t.Errorf("round ID %d was %s, and is now %s", roundID, before, s.found())
		}
		h.named[roundID] = s.found()
	}
}

// After any sequence of update, resume and revoke, the contract has exactly the newest prices, without gaps, and no
// round ID has changed its price.
func TestContractHistoryMatchesModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(historySeeds) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := newOracle(t)
		h := &history{oracle: c, feed: c.feed("ETH-USD"), named: map[int64]string{}}
		for step := range 150 {
			ago := time.Duration(1+random.IntN(12)) * time.Second
			switch n := random.IntN(100); {
			case n < 48:
				h.push(int64(1+step), ago)
			case n < 88:
				h.wait(blockTime)
			case n < 97:
				h.withdraw(h.now.Add(-ago * time.Duration(1+n%3)))
			default:
				h.revoke()
			}
			if h.compare(); t.Failed() {
				t.Fatalf("seed %d failed at step %d", seed, step)
			}
		}
	}
}

// A feed prepays its slots, so an estimate from one block is enough in the next.
func TestContractUpdatesCostConstantGas(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	var costs []uint64
	for range 40 {
		c.push(3000)
		costs = append(costs, c.last.UsedGas)
	}
	c.expect(done, "update", eth(t, 3000, c.now.Add(-time.Second), c.keys...)) // replaces a price of this block
	if costs = append(costs, c.last.UsedGas); slices.Max(costs)-slices.Min(costs) > 1_000 {
		t.Errorf("gas per update = %v, want a spread of at most 1,000", costs)
	}
}
