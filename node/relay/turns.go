package relay

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
)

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
