package relay

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/relay/internal/cache"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

// maxCertificates limits how many certificates one poll tries to submit.
const maxCertificates = 4

// candidate is the price to push for a pair that is due.
type candidate struct {
	cache.Price
	replaces time.Time // round of the price currently in the contract
	myTurn   bool
}

// batch groups the candidates from one certificate, most urgent first.
type batch struct {
	rows   []consensus.Row
	myTurn bool // true for at least one row
	early  bool // the prices are too new for the latest block
}

// push sends at most one transaction. It reports whether any deliverable price is still due.
func (r *Relay) push(ctx context.Context, v *view) (busy bool, err error) {
	r.yieldTurns(v)
	candidates := r.findCandidates(v)
	waitReason := ""
	sent := false
	if !r.sender.IsBusy(time.Now()) {
		sent, waitReason, err = r.sendOne(ctx, groupCandidates(candidates, v.time()))
	}
	r.publishProgress()
	r.update(func(s *status) {
		s.waitReason = waitReason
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

// findCandidates picks a price for each pair that is due, and updates r.turns. Pairs with the oldest on-chain
// price come first, so that none starves when a transaction can't fit them all.
func (r *Relay) findCandidates(v *view) []candidate {
	maxAge := r.snapshot().settings.MaxAge
	// Skip prices that would expire before being mined; sending them would waste gas.
	oldest := v.time().Add(min(r.timing.blockTime(), maxAge/4) - maxAge)
	turns := map[price.Pair]turn{}
	var candidates []candidate
	for i, pair := range r.Pairs {
		prices, _ := r.cache.Of(pair)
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

// choosePrice returns the newest price that the contract would accept at the given block time. If all prices
// are too new, it returns the oldest, because some RPCs estimate gas using the next block's timestamp. Prices
// observed before oldest are ignored.
func choosePrice(due []cache.Price, oldest, block time.Time) (chosen cache.Price, found bool) {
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

// groupCandidates groups candidates by certificate, preserving their order, except that batches that may be
// too new for the block go last.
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

// sendOne sends the first batch that the contract accepts. If it sends nothing, it returns an error or what
// the relay is waiting for.
func (r *Relay) sendOne(ctx context.Context, batches []*batch) (sent bool, waitReason string, rejection error) {
	if len(batches) > 0 {
		waitReason = "waiting for another relay to take its turn"
	}
	batches = slices.DeleteFunc(batches, func(b *batch) bool { return !b.myTurn })
	for _, b := range batches[:min(len(batches), maxCertificates)] {
		err := r.sender.Send(ctx, b.rows)
		_, rejected := errors.AsType[contracts.Refusal](err)
		switch {
		case err == nil:
			return true, "", nil
		case errors.Is(err, sender.ErrNonceUsed):
			return false, err.Error(), rejection
		case rejected && b.early, errors.Is(err, contracts.Refusal("OfTheFuture")):
			waitReason = "waiting for a block that is newer than the price (OfTheFuture)"
		case errors.Is(err, contracts.Refusal("NothingNew")):
			waitReason = "the contract has had a newer price than the latest block shows (NothingNew)"
		case rejected: // the contract may still accept another certificate
			rejection = fmt.Errorf("push %s: %w", b.rows[0].Pair, err)
		default:
			return false, "", err
		}
	}
	return false, waitReason, rejection
}

const million = 1_000_000

// isDue reports whether row should replace the contract's price: there is none yet, or row is from a later
// round and has reached the heartbeat interval or the deviation threshold.
func (r *Relay) isDue(row *consensus.Row, stored contracts.Stored) bool {
	if stored.Price == nil {
		return true
	}
	if !row.RoundTime.After(stored.Round) {
		return false
	}
	if row.RoundTime.Sub(stored.Round) >= r.Heartbeat {
		return true
	}
	return deviation(row, stored).Cmp(big.NewRat(int64(r.Threshold), million)) >= 0
}

// deviation returns the absolute difference between row and the contract's price, as a fraction of the latter.
func deviation(row *consensus.Row, stored contracts.Stored) *big.Rat {
	word := row.Price.Word()
	difference := new(big.Int).SetBytes(word[:])
	difference.Sub(difference, stored.Price)
	if stored.Price.Sign() == 0 { // a v1 contract accepts a price of 0
		return big.NewRat(1, 1)
	}
	return new(big.Rat).SetFrac(difference.Abs(difference), stored.Price)
}

// duePrices returns the longest suffix of prices in which every price is due. Its first element therefore
// shows how long the contract has been behind.
func (r *Relay) duePrices(prices []cache.Price, stored contracts.Stored) []cache.Price {
	first := len(prices)
	for first > 0 && r.isDue(&prices[first-1].Row, stored) {
		first--
	}
	return prices[first:]
}

// ByCertificate groups rows by certificate, oldest round first. Each group can be passed to
// contracts.NewReport. It sorts rows in place.
func ByCertificate(rows []consensus.Row) (groups [][]consensus.Row) {
	slices.SortFunc(rows, func(a, b consensus.Row) int {
		rootA := a.Root()
		rootB := b.Root()
		return cmp.Or(
			a.RoundTime.Compare(b.RoundTime.Time),
			bytes.Compare(rootA[:], rootB[:]),
			cmp.Compare(a.Pair, b.Pair),
		)
	})
	for i, row := range rows {
		if i == 0 || row.Root() != rows[i-1].Root() {
			groups = append(groups, nil)
		}
		last := len(groups) - 1
		groups[last] = append(groups[last], row)
	}
	return groups
}

// blocksPerTurn is how many blocks a relay waits for each relay ahead of it.
const blocksPerTurn = 2

// turn tracks how long this relay has waited to push a pair that is due. Later rounds don't restart the wait.
type turn struct {
	round consensus.Round // the round that made the pair due, which determines the relay order
	block uint64          // the block at which the wait started
}

// isOver reports whether the contract has received the awaited price or a later one.
func (t turn) isOver(stored contracts.Stored) bool { return !stored.Round.Before(t.round.Start()) }

// yieldTurns restarts the waits for a round if another relay has just delivered one of that round's batches.
// That relay will send the next batch too, which would otherwise be paid for twice.
func (r *Relay) yieldTurns(v *view) {
	deliveredItself := v.Nonce != r.nonce
	r.nonce = v.Nonce
	if deliveredItself {
		return
	}
	underWay := map[consensus.Round]bool{}
	for i, pair := range r.Pairs {
		if t, found := r.turns[pair]; found && t.isOver(v.stored[i]) {
			underWay[t.round] = true
		}
	}
	for pair, t := range r.turns {
		if underWay[t.round] {
			r.turns[pair] = turn{round: t.round, block: v.block()}
		}
	}
}

// turnOf returns the pair's ongoing turn, or starts a new one for the given round.
func (r *Relay) turnOf(pair price.Pair, round consensus.Round, stored contracts.Stored, block uint64) turn {
	running, found := r.turns[pair]
	if !found || running.isOver(stored) {
		return turn{round: round, block: block + 1}
	}
	running.block = min(running.block, block+1) // a reorg may shorten the chain
	return running
}

// isMyTurn reports whether the relays ahead of this one have used up their blocks.
func (r *Relay) isMyTurn(t turn, block uint64) bool {
	before := r.relaysBefore(t.round)
	return before == 0 || block >= t.block+blocksPerTurn*before
}

// relaysBefore returns the number of relays ahead of this one. The order changes every round.
func (r *Relay) relaysBefore(round consensus.Round) uint64 {
	place := func(relay signing.Address) []byte {
		return crypto.Keccak256(binary.BigEndian.AppendUint64(nil, uint64(round)), relay[:])
	}
	own := place(r.Key.Address())
	var before uint64
	for _, other := range r.Others {
		if bytes.Compare(place(other), own) < 0 {
			before++
		}
	}
	return before
}

// otherRelays returns GP_RELAYOTHERS without this relay's own address, which the list may include.
func (r *Relay) otherRelays() []signing.Address {
	isOwn := func(relay signing.Address) bool { return relay == r.Key.Address() }
	return slices.DeleteFunc(slices.Clone(r.Others), isOwn)
}
