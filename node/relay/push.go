package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/relay/internal/held"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

// maxCertificates bounds the certificates that one poll offers to the contract.
const maxCertificates = 4

// candidate is the price to push for a pair that is due.
type candidate struct {
	held.Price
	replaces time.Time // the round of the contract's price
	myTurn   bool
}

// batch has the candidates of one certificate, the most urgent first.
type batch struct {
	rows   []consensus.Row
	myTurn bool // for one of the rows
	early  bool // the last block is not later than the prices
}

// push sends at most one transaction. It reports whether prices are left that the contract could take.
func (r *Relay) push(ctx context.Context, v *view) (busy bool, err error) {
	r.yieldTurns(v)
	candidates := r.findCandidates(v)
	waitsFor := ""
	sent := false
	if !r.sender.IsBusy(time.Now()) {
		sent, waitsFor, err = r.sendOne(ctx, groupCandidates(candidates, v.time()))
	}
	r.publishProgress()
	r.update(func(s *status) {
		s.waitsFor = waitsFor
		if sent || err != nil {
			s.pushErr = err
		}
	})
	return len(candidates) > 0, err
}

func (r *Relay) publishProgress() {
	progress := r.sender.Progress()
	r.update(func(s *status) { s.progress = progress })
}

// findCandidates returns a price for each pair that is due, and keeps their turns. The pair with the oldest
// price in the contract comes first, so none starves when a transaction has room for only some.
func (r *Relay) findCandidates(v *view) []candidate {
	maxAge := r.snapshot().settings.MaxAge
	// A price that expires on its way would be paid for nothing.
	oldest := v.time().Add(min(r.pace.blockTime(), maxAge/4) - maxAge)
	turns := map[price.Pair]turn{}
	var candidates []candidate
	for i, pair := range r.Pairs {
		prices, _ := r.held.Of(pair)
		due := r.duePrices(prices, v.stored[i])
		if len(due) == 0 {
			continue
		}
		turns[pair] = r.turnOf(pair, due[len(due)-1].Round(), v.stored[i], v.block())
		if chosen, found := choosePrice(due, oldest, v.time()); found {
			myTurn := r.isMyTurn(turns[pair], v.block())
			candidates = append(candidates, candidate{Price: chosen, replaces: v.stored[i].Round, myTurn: myTurn})
		}
	}
	r.turns = turns
	slices.SortStableFunc(candidates, func(a, b candidate) int { return a.replaces.Compare(b.replaces) })
	return candidates
}

// choosePrice returns the newest price that the contract accepts in a block of that time. If all are later
// than the block, it returns the oldest: some RPCs estimate gas with the time of the next block.
func choosePrice(due []held.Price, oldest, block time.Time) (chosen held.Price, found bool) {
	for _, p := range due {
		if p.ObservedTime.Before(oldest) {
			continue
		}
		if !found || p.IsBefore(block) {
			chosen = p
			found = true
		}
	}
	return chosen, found
}

// groupCandidates keeps the order of the candidates, but puts the batches last that may be too early.
func groupCandidates(candidates []candidate, block time.Time) []*batch {
	byRoot := map[signing.Digest]*batch{}
	var timely, early []*batch
	for _, c := range candidates {
		b := byRoot[c.Root()]
		if b == nil {
			b = &batch{early: !c.IsBefore(block)}
			byRoot[c.Root()] = b
			if b.early {
				early = append(early, b)
			} else {
				timely = append(timely, b)
			}
		}
		b.rows = append(b.rows, c.Row)
		b.myTurn = b.myTurn || c.myTurn
	}
	return append(timely, early...)
}

// sendOne sends the first batch that the contract takes. If nothing is sent, it returns a fault, or what the
// relay waits for.
func (r *Relay) sendOne(ctx context.Context, batches []*batch) (sent bool, waitsFor string, fault error) {
	if len(batches) > 0 {
		waitsFor = "it is the turn of another relay"
	}
	batches = slices.DeleteFunc(batches, func(b *batch) bool { return !b.myTurn })
	for _, b := range batches[:min(len(batches), maxCertificates)] {
		err := r.sender.Send(ctx, b.rows)
		_, refused := errors.AsType[contracts.Refusal](err)
		switch {
		case err == nil:
			return true, "", nil
		case errors.Is(err, sender.ErrNonceUsed):
			return false, err.Error(), fault
		case refused && b.early, errors.Is(err, contracts.Refusal("OfTheFuture")):
			waitsFor = "the contract takes no price that is younger than the last block (OfTheFuture)"
		case errors.Is(err, contracts.Refusal("NothingNew")):
			waitsFor = "the contract says that it has a newer price than the last block shows (NothingNew)"
		case refused: // it may take another certificate
			fault = fmt.Errorf("push %s: %w", b.rows[0].Pair, err)
		default:
			return false, "", err
		}
	}
	return false, waitsFor, fault
}
