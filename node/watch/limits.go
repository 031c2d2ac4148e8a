package watch

import (
	"cmp"
	"time"

	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	excursion = 20 * time.Second // how long a price may be outside the market's range, as after a spike between two polls
	patience  = 30 * time.Second // how long a healthy watcher may lack evidence, and the least time for a price or a block
	// The block time is assumed until two blocks have been seen. It is capped, so that a stall can't excuse itself.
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
	if threshold > 0 {
		heartbeat = max(heartbeat, w.Policy.Heartbeat)
	}
	// A move waits for the next round, for its retries, and then for the blocks that mine and reveal it.
	lag := cmp.Or(w.Limits.Lag, max(round+min(round, 2*time.Minute), patience)+5*w.blockTime())
	return Limits{
		Age:      cmp.Or(w.Limits.Age, heartbeat+lag),
		Gap:      cmp.Or(w.Limits.Gap, max(w.Relay.ThresholdOf(pair), threshold)+w.Policy.MaxDeviation),
		Lag:      lag,
		BlockAge: cmp.Or(w.Limits.BlockAge, max(4*w.blockTime(), patience)),
	}
}

// recordHead keeps the blocks from which blockTime is measured.
func (w *Watcher) recordHead(head evmrpc.Block) {
	if w.head = head; w.first.Number == nil || head.Number.Cmp(w.first.Number) < 0 {
		w.first = head
	}
}

func (w *Watcher) blockTime() time.Duration {
	if w.first.Number == nil || w.head.Number.Int64() <= w.first.Number.Int64() {
		return assumedBlockTime
	}
	average := w.head.Time.Sub(w.first.Time) / time.Duration(w.head.Number.Int64()-w.first.Number.Int64())
	return min(max(average, 0), maxBlockTime).Round(time.Second)
}
