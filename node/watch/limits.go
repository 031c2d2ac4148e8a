package watch

import (
	"cmp"
	"context"
	"math/big"
	"time"

	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	excursion   = 20 * time.Second // how long a price may be outside the market's range, as after a spike between two polls
	outageGrace = 30 * time.Second // how long a failing RPC or source is only a warning
	minDelay    = 30 * time.Second // the least that the defaults allow for a new price or block
	// The block time is assumed until it has been measured. It is capped, because a recent stall would inflate it.
	assumedBlockTime, maxBlockTime = 12 * time.Second, 15 * time.Second
)

// Limits say when a feed or its chain fails.
type Limits struct {
	Age      time.Duration // of a price
	Gap      uint64        // between a price and the market's recent range, in ppm
	Lag      time.Duration // how far back that range goes
	BlockAge time.Duration // of the latest block
}

// limitsOf fills in the limits that a network keeps even in a crash, as long as its nodes and a relay work.
func (w *Watcher) limitsOf(pair price.Pair) Limits {
	round, threshold, heartbeat := w.Policy.Interval, w.Policy.Threshold(pair), w.Relay.Heartbeat
	block := cmp.Or(w.blockTime, assumedBlockTime)
	if threshold > 0 {
		heartbeat = max(heartbeat, w.Policy.Heartbeat)
	}
	// A move waits for the next round, for its retries, and then for the blocks that mine and reveal it.
	lag := cmp.Or(w.Limits.Lag, max(round+min(round, 2*time.Minute), minDelay)+5*block)
	return Limits{
		Age:      cmp.Or(w.Limits.Age, heartbeat+lag),
		Gap:      cmp.Or(w.Limits.Gap, max(w.Relay.ThresholdOf(pair), threshold)+w.Policy.MaxDeviation),
		Lag:      lag,
		BlockAge: cmp.Or(w.Limits.BlockAge, max(4*block, minDelay)),
	}
}

// measureBlockTime averages the last hundred blocks, except the genesis block. If it fails, the next poll tries again.
func (w *Watcher) measureBlockTime(ctx context.Context, chain *evmrpc.Client, head evmrpc.Block) {
	if count := min(100, head.Number.Int64()-1); count > 0 && w.blockTime == 0 {
		if earlier, err := chain.Block(ctx, big.NewInt(head.Number.Int64()-count)); err == nil {
			w.blockTime = min(max(head.Time.Sub(earlier.Time)/time.Duration(count), time.Second), maxBlockTime).Round(time.Second)
		}
	}
}
