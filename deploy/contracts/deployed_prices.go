package contracts

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// A contract of the first release takes a call for each pair. So many calls run at once that all are
	// done in the time of ten, within these bounds: providers limit the calls of a second.
	callsInRow     = 10
	minCallsAtOnce = 4
	maxCallsAtOnce = 100

	// minSplit is the fewest pairs that are asked for in halves. Each gas cap has room for fewer.
	minSplit = 16
)

// Stored is the newest price that a contract has of a pair. Without a price both fields are zero.
type Stored struct {
	Price *big.Int // times 10^18; nil without a price
	Round time.Time
}

// Newest returns what the contract has stored at a block, in the order of pairs; nil stands for the last
// block. That includes prices of this very block, which readers see from the next one on.
//
// It takes one call, unless the chain's node finds that too large or the contract is of the first release.
func (d *Deployed) Newest(ctx context.Context, block *big.Int, pairs []price.Pair) ([]Stored, error) {
	ask := d.askTogether
	if d.FirstRelease {
		ask = d.askOneByOne
	}
	stored := make([]Stored, len(pairs))
	if err := ask(ctx, block, pairs, stored); err != nil {
		return nil, err
	}
	return stored, nil
}

func (d *Deployed) askTogether(ctx context.Context, block *big.Int, pairs []price.Pair, into []Stored) error {
	var entries []struct {
		Price      *big.Int
		Round      uint64
		ObservedAt uint64
	}
	err := d.call(ctx, block, &entries, "newest", pairs)
	if err != nil && len(pairs) >= minSplit && isTooLarge(err) {
		half := len(pairs) / 2
		var halves errgroup.Group
		halves.Go(func() error { return d.askTogether(ctx, block, pairs[:half], into[:half]) })
		halves.Go(func() error { return d.askTogether(ctx, block, pairs[half:], into[half:]) })
		return halves.Wait()
	}
	if err != nil {
		return err
	}
	if len(entries) != len(pairs) {
		return fmt.Errorf("ask the contract for newest: %d answers for %d pairs", len(entries), len(pairs))
	}
	for i, entry := range entries {
		into[i] = newStored(entry.Price, entry.Round)
	}
	return nil
}

// isTooLarge reports whether a call met a limit of gas or of bytes.
func isTooLarge(err error) bool {
	const words = `(?i)out ?of ?gas|gas (limit|cap|required)|too (large|big)|size`
	return regexp.MustCompile(words).MatchString(wordsOf(err))
}

func (d *Deployed) askOneByOne(ctx context.Context, block *big.Int, pairs []price.Pair, into []Stored) error {
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(min(max(len(pairs)/callsInRow, minCallsAtOnce), maxCallsAtOnce))
	for i, pair := range pairs {
		calls.Go(func() (err error) {
			into[i], err = d.askLatest(ctx, block, pair)
			return err
		})
	}
	return calls.Wait()
}

func (d *Deployed) askLatest(ctx context.Context, block *big.Int, pair price.Pair) (Stored, error) {
	if err := ctx.Err(); err != nil {
		return Stored{}, fmt.Errorf("ask the contract for latest: %w", err)
	}
	var latest struct{ Price, Round, ObservedAt *big.Int }
	err := d.call(ctx, block, &latest, "latest", string(pair))
	// Some nodes drop the name of the error, but latest reverts only before the first price.
	if _, refused := errors.AsType[Refusal](err); refused {
		return Stored{}, nil
	}
	if err != nil {
		return Stored{}, err
	}
	return newStored(latest.Price, latest.Round.Uint64()), nil
}

func newStored(value *big.Int, round uint64) Stored {
	if round == 0 {
		return Stored{}
	}
	return Stored{Price: value, Round: time.Unix(int64(round), 0).UTC()}
}
