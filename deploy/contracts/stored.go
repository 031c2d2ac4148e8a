package contracts

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// minSplit is the smallest batch of pairs worth splitting. Smaller batches fit under any gas cap.
const minSplit = 16

// Stored is a contract's state for one pair: its newest price, its pause and its feed.
type Stored struct {
	Price      *big.Int // scaled by 10^18; nil if there is no price
	Round      time.Time
	ObservedAt time.Time

	Paused bool            // consumers can't see the price
	Cutoff time.Time       // the contract skips the rounds up to this one; in the future if the pair needs a feed
	Feed   signing.Address // zero if there is none
}

// IsAfterCutoff reports whether a price is late enough for the contract to store it.
func (s Stored) IsAfterCutoff(round, observed time.Time) bool {
	return round.After(s.Cutoff) && observed.Truncate(time.Second).After(s.Cutoff)
}

// Newest returns the state of each pair at the given block, or at the latest block if block is nil.
// The result is in the order of pairs. It includes prices stored in that same block, which consumers only see
// from the next block on.
//
// Newest normally makes a single call. It splits the call if the RPC rejects it.
func (d *Deployed) Newest(ctx context.Context, block *big.Int, pairs []price.Pair) ([]Stored, error) {
	stored := make([]Stored, len(pairs))
	if err := d.fetchBatch(ctx, block, pairs, stored); err != nil {
		return nil, err
	}
	return stored, nil
}

// fetchBatch halves the first call until the RPC accepts it, and then reads the other pairs in calls of that size.
// Servers word their limits on gas and size in many ways, so any rejection counts. One with another cause costs only
// a call for each halving.
func (d *Deployed) fetchBatch(ctx context.Context, block *big.Int, pairs []price.Pair, into []Stored) error {
	size := len(pairs)
	err := d.fetchOnce(ctx, block, pairs, into)
	for size >= minSplit && ctx.Err() == nil && isRejection(err) {
		size = (size + 1) / 2
		err = d.fetchOnce(ctx, block, pairs[:size], into)
	}
	if err != nil {
		return err
	}
	var calls errgroup.Group
	for from := size; from < len(pairs); from += size {
		to := min(from+size, len(pairs))
		calls.Go(func() error { return d.fetchBatch(ctx, block, pairs[from:to], into[from:to]) })
	}
	return calls.Wait()
}

// temporary is an error that can tell whether it will pass, as a rate limit does.
type temporary interface {
	error
	Temporary() bool
}

// isRejection reports whether the RPC responded with an error that a smaller call might avoid.
func isRejection(err error) bool {
	if passing, ok := errors.AsType[temporary](err); ok && passing.Temporary() {
		return false
	}
	_, unreachable := errors.AsType[*url.Error](err)
	return err != nil && !unreachable && !errors.Is(err, ErrNoContract)
}

// pairStatus is the contract's struct Status.
type pairStatus struct {
	Newest struct {
		Price      *big.Int
		Round      uint64
		ObservedAt uint64
	}
	Paused    bool
	ResumedAt uint64
	Feed      common.Address
}

func (d *Deployed) fetchOnce(ctx context.Context, block *big.Int, pairs []price.Pair, into []Stored) error {
	var statuses []pairStatus
	if err := d.call(ctx, block, &statuses, "status", pairs); err != nil {
		return err
	}
	if len(statuses) != len(pairs) {
		return fmt.Errorf("read stored prices: got %d results for %d pairs", len(statuses), len(pairs))
	}
	for i, status := range statuses {
		into[i] = Stored{Paused: status.Paused, Cutoff: timeOf(status.ResumedAt), Feed: signing.Address(status.Feed)}
		if status.Newest.Round > 0 {
			if status.Newest.Price.Sign() == 0 { // the contract rejects such a price, and callers divide by it
				return fmt.Errorf("read stored prices: the RPC reports a price of 0 for %s", pairs[i])
			}
			into[i].Price, into[i].Round = status.Newest.Price, timeOf(status.Newest.Round)
			into[i].ObservedAt = time.UnixMilli(int64(status.Newest.ObservedAt))
		}
	}
	return nil
}

// timeOf converts a contract's Unix seconds, in which 0 means no time.
func timeOf(seconds uint64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(int64(seconds), 0).UTC()
}
