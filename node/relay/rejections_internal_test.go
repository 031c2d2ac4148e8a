package relay

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/skip"
)

// offerFrom passes a node's rows to the relay one by one, whether or not they are valid.
func (r *running) offerFrom(node string, rows ...consensus.Row) {
	for _, row := range rows {
		_ = r.receive(r.world.t.Context(), node, row)
	}
}

// offer passes rows from the default node, and waits for the next round.
func (r *running) offer(rows ...consensus.Row) {
	r.offerFrom("node", rows...)
	r.world.wait(time.Second)
}

func (r *running) expectChain(want health.State, words ...string) {
	r.world.t.Helper()
	got := r.checkChain()
	if got.State != want {
		r.world.t.Errorf("chain check = %v, want state %s", got, want)
	}
	expectContains(r.world.t, fmt.Sprint(got), words...)
}

// Member e has replaced a, but the contract doesn't know. Only the rounds that b, c and d sign are valid.
func TestWarnsWhileMostRoundsAreRejected(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		for range 5 {
			for _, signers := range []string{"bce", "cde", "bde", "bcd"} {
				row := w.rowAt(time.Now(), "3000", signers)
				r.offer(row, row) // the relay fetches it again when it reconnects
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
	with(t, func(w *world) {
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
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		for range 7 {
			w.skip(10 * time.Minute)
			r.offer(w.rowAt(time.Now(), "3000", "bce"))
		}
		r.expectChain(health.Failing, "ETH-USD rounds were rejected", "gossip-price contract check")
		if got := r.checkChain().Detail; strings.Contains(got, "not sending") {
			w.t.Errorf("got %q, want no claim that the nodes are silent", got)
		}
	})
}

// With GP_DEVIATIONTHRESHOLD, an hour can pass between rounds.
func TestRareRejectedRoundsFailCheckAtOnce(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		for range 8 {
			row := w.row("3000")
			r.offerFrom("shut down later", row)
			r.offer(row)
		}
		w.skip(time.Hour)
		for range 5 {
			w.skip(time.Hour)
			r.offer(w.rowAt(time.Now(), "3000", "bce"))
			r.expectChain(health.Failing, "prices are being rejected", "only 2 of the required 3")
		}
		w.skip(time.Hour)
		w.deliver("3000", r)
		r.expectChain(health.OK)
	})
}

func TestOneFaultyNodeCausesNoRejectedRounds(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	for name, invalid := range map[string]func(w *world) consensus.Row{
		"current rounds": func(w *world) consensus.Row { return w.rowAt(time.Now(), "3000", "bce") },
		"future rounds":  func(w *world) consensus.Row { return w.rowAt(time.Now().Add(1000*time.Hour), "3000", "e") },
		"another network": func(w *world) consensus.Row {
			row := w.row("3000")
			row.Network = "other"
			return row
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startReady()
				for _, signers := range []string{"3abcd", "3abc"} {
					r.offer(w.row("3000"))
					w.configure(signers)
					for range 6 {
						w.skip(10 * time.Second)
						r.offerFrom("faulty", invalid(w))
						r.expectChain(health.OK)
					}
				}
			})
		})
	}
}

// The contract matches the last valid price, but the rejected one has moved.
func TestRelayThatRejectsPricesDoesNotClaimUpToDate(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start()
		r.offer(w.row("3000"))
		r.offer(w.rowAt(time.Now(), "2000", "bce"))
		w.wait(settle)
		r.expectChain(health.Warning, "rounds were rejected")
		if got := fmt.Sprint(r.checkChain(), r.log); strings.Contains(got, "up to date") {
			w.t.Errorf("want no claim that the contract is up to date:\n%s", got)
		}
		w.deliver("2000", r)
		r.expectReady("after a valid price")
		r.expectChain(health.OK, upToDate)
	})
}
