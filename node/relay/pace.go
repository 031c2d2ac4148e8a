package relay

import (
	"time"

	"github.com/ethereum/go-ethereum/core/types"

	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

// Measurements are capped. Otherwise a slow chain or RPC would stretch the delivery time without limit, and
// the relay would stay ready.
const (
	assumedBlockTime = 12 * time.Second // until two blocks were seen
	maxBlockTime     = 15 * time.Second
	maxReadTime      = 10 * time.Second
	maxClockLag      = time.Minute

	// A poll that pushes takes as long as so many that only read.
	readsPerPoll = 3

	basePatience    = 12 * time.Second
	maxDeliveryTime = 10 * time.Minute
)

// pace is how fast a chain and its RPC are.
type pace struct {
	first, last *types.Header // that were seen
	readTime    time.Duration // of the last poll
	clockLag    time.Duration // the age of the last block when it was first seen
}

func (p *pace) record(head *types.Header, began, now time.Time) {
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

// deliveryTime returns the delivery time of docs/relay.md: how long a due price may take to reach the
// contract. It has a step for the pending transaction, one for each other relay's turn, and one for each
// batch.
func (r *Relay) deliveryTime() time.Duration {
	step := busyInterval + blocksPerTurn*r.pace.blockTime() + readsPerPoll*r.pace.readTime
	batches := (len(r.Pairs) + sender.MaxPrices - 1) / sender.MaxPrices
	steps := 1 + len(r.otherRelays()) + batches
	return min(basePatience+r.pace.clockLag+time.Duration(steps)*step, maxDeliveryTime)
}
