package relay

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
)

// offer passes rows to the relay one by one, whether or not they are valid, and waits for the next round.
func (r *running) offer(rows ...consensus.Row) {
	for _, row := range rows {
		_ = r.receive(r.world.t.Context(), row)
	}
	r.world.wait(time.Second)
}

func (r *running) expectChain(want health.State, words ...string) {
	r.world.t.Helper()
	got := r.checkChain()
	if got.State != want {
		r.world.t.Errorf("got %v, want state %s", got, want)
	}
	expectWords(r.world.t, fmt.Sprint(got), words...)
}

// Member e has replaced a, but the contract doesn't know. Only the rounds that b, c and d sign are valid.
func TestWarnsWhileMostRoundsAreRejected(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.startReady()
		for range 5 {
			for _, signers := range []string{"bce", "cde", "bde", "bcd"} {
				row := w.rowAt(time.Now(), "3000", signers)
				r.offer(row, row) // from two nodes
			}
		}
		r.expectChain(health.Warning, "6 of the last 8 ETH-USD rounds", "the contract's signers",
			"only 2 of the required 3", "gossip-price contract check")
		r.expectReady("while the contract is up to date")
		w.configure("3bcde")
		w.skip(idleInterval)
		r.expectChain(health.OK)
	})
}

func TestRejectedRoundsAreCountedPerPair(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		pairs := []price.Pair{"BTC-USD", "ETH-USD", "SOL-USD"}
		r := w.start(func(o *Options) { o.Pairs = pairs })
		r.give(w.rows(3000, pairs)...)
		w.wait(settle)
		offerRounds := func(invalid ...int) {
			for range 8 {
				rows := w.rows(3000, pairs)
				for _, i := range invalid {
					rows[i] = signedBy(w.t, rows[i], "bce")
				}
				r.offer(rows...)
			}
		}
		offerRounds(1)
		r.expectChain(health.Warning, "8 of the last 8 ETH-USD rounds")
		offerRounds(1, 2)
		r.expectChain(health.Warning, "2 of 3 pairs")
		offerRounds()
		r.expectChain(health.OK)
	})
}

func TestOutdatedContractIsBlamedOnRejectedRounds(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.startReady()
		for range 7 {
			w.skip(10 * time.Minute)
			r.offer(w.rowAt(time.Now(), "3000", "bce"))
		}
		r.expectChain(health.Failing, "7 of the last 8 ETH-USD rounds", "gossip-price contract check")
		if got := r.checkChain().Detail; strings.Contains(got, "not sending") {
			w.t.Errorf("got %q, want no claim that the nodes are silent", got)
		}
	})
}

func TestOneFaultyNodeCausesNoRejectedRounds(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.startReady()
		for range 10 {
			valid, invalid := w.row("3000"), w.rowAt(time.Now(), "3000", "bce")
			_ = r.receive(w.t.Context(), invalid) // the faulty node is the fastest
			r.expectChain(health.OK)
			r.offer(valid, invalid)
		}
		for range 10 { // a node of another network, with shorter rounds
			foreign := w.row("3000")
			foreign.Network = "other"
			r.offer(foreign)
		}
		r.expectChain(health.OK)
	})
}
