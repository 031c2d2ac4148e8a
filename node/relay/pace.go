package relay

import (
	"time"

	"github.com/ethereum/go-ethereum/core/types"

	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

// The bounds of what is measured keep a failing chain from buying itself time.
const (
	assumedBlockTime = 12 * time.Second // until two blocks were seen
	maxBlockTime     = 15 * time.Second
	maxReadTime      = 10 * time.Second
	maxClockLag      = time.Minute

	// A look that pushes takes as long as so many that only read.
	readsPerLook = 3

	basePatience = 12 * time.Second
	maxPatience  = 10 * time.Minute
)

// pace is how fast a chain and its RPC are.
type pace struct {
	first, last *types.Header // that were seen
	readTime    time.Duration // of the last look
	clockLag    time.Duration // the age of the last block when it was first seen
}

func (p *pace) observe(head *types.Header, began, now time.Time) {
	p.readTime = min(now.Sub(began), maxReadTime)
	if p.last == nil || head.Number.Cmp(p.last.Number) > 0 {
		p.clockLag = min(max(began.Sub(time.Unix(int64(head.Time), 0)), 0), maxClockLag)
	}
	if p.first == nil || head.Number.Cmp(p.first.Number) < 0 || head.Time < p.first.Time {
		p.first = head
	}
	p.last = head
}

// blockTime returns the average time from one block to the next.
func (p *pace) blockTime() time.Duration {
	if p.first == nil || p.last.Number.Cmp(p.first.Number) == 0 {
		return assumedBlockTime
	}
	blocks := p.last.Number.Int64() - p.first.Number.Int64()
	elapsed := time.Unix(int64(p.last.Time), 0).Sub(time.Unix(int64(p.first.Time), 0))
	return min(elapsed/time.Duration(max(blocks, 1)), maxBlockTime)
}

// patience returns how long a due price may take from the relay to the contract. It has a step for the
// transaction that is under way, one for each other relay's turn, and one for each batch of pairs.
func (r *Relay) patience() time.Duration {
	step := soon + blocksPerTurn*r.pace.blockTime() + readsPerLook*r.pace.readTime
	batches := (len(r.Pairs) + sender.MaxPrices - 1) / sender.MaxPrices
	steps := 1 + len(r.otherRelays()) + batches
	return min(basePatience+r.pace.clockLag+time.Duration(steps)*step, maxPatience)
}
