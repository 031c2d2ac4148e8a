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
	oldest := v.time().Add(min(r.timing.blockTime(), maxAge/4) - maxAge)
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

const million = 1_000_000

// isDue reports whether a row is to replace the contract's price.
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
	return move(row, stored).Cmp(big.NewRat(int64(r.Threshold), million)) >= 0
}

// move returns how far a row is from the contract's price, as a share of that price.
func move(row *consensus.Row, stored contracts.Stored) *big.Rat {
	word := row.Price.Word()
	difference := new(big.Int).SetBytes(word[:])
	difference.Sub(difference, stored.Price)
	if stored.Price.Sign() == 0 { // the contract of the first release takes a price of 0
		return big.NewRat(1, 1)
	}
	return new(big.Rat).SetFrac(difference.Abs(difference), stored.Price)
}

// duePrices returns the newest prices of a pair, as far back as all are due. So the first one shows since
// when the contract is behind.
func (r *Relay) duePrices(prices []held.Price, stored contracts.Stored) []held.Price {
	first := len(prices)
	for first > 0 && r.isDue(&prices[first-1].Row, stored) {
		first--
	}
	return prices[first:]
}

// ByCertificate groups rows by the certificate that they are of, the oldest first. Each group is what
// contracts.NewReport takes. It sorts the rows.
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

// blocksPerTurn is how many blocks a relay leaves to each of those before it.
const blocksPerTurn = 2

// turn is the wait of a pair that is due. Later rounds don't start it again.
type turn struct {
	round consensus.Round // that made the pair due; it sets the order of the relays
	block uint64          // from which the wait counts
}

// isOver reports whether the contract has got the price that was waited for.
func (t turn) isOver(stored contracts.Stored) bool { return !stored.Round.Before(t.round.Start()) }

// yieldTurns starts the waits of a round again if another relay has just delivered a batch of that round.
// That relay goes on with the next batch, which would else be paid for twice.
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

// turnOf returns the wait of a pair whose price of a round is due: the running one, or a new one.
func (r *Relay) turnOf(pair price.Pair, round consensus.Round, stored contracts.Stored, block uint64) turn {
	running, found := r.turns[pair]
	if !found || running.isOver(stored) {
		return turn{round: round, block: block + 1}
	}
	running.block = min(running.block, block+1) // a reorganisation may shorten the chain
	return running
}

// isMyTurn reports whether the relays before this one have had their blocks.
func (r *Relay) isMyTurn(t turn, block uint64) bool {
	before := r.relaysBefore(t.round)
	return before == 0 || block >= t.block+blocksPerTurn*before
}

// relaysBefore returns how many relays come before this one. Each round has an order of its own.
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

// otherRelays returns GP_RELAYOTHERS without this relay, which the list may name too.
func (r *Relay) otherRelays() []signing.Address {
	isOwn := func(relay signing.Address) bool { return relay == r.Key.Address() }
	return slices.DeleteFunc(slices.Clone(r.Others), isOwn)
}
