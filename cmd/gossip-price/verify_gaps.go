package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// roundRange says which rounds must have a price.
type roundRange struct {
	from     time.Time     // included
	to       time.Time     // excluded
	interval time.Duration // from a round to the next
	maxQuiet time.Duration // GP_HEARTBEAT; 0 if every round has a price
}

func (r *roundRange) isValid() bool {
	return !r.from.IsZero() && r.from.Before(r.to) && r.interval >= time.Second
}

func (r *roundRange) contains(round consensus.Round) bool {
	return !round.Start().Before(r.from) && round.Start().Before(r.to)
}

// findGaps returns a line for each time that a pair has no price for too long, and for each second price of a
// round.
func (r *roundRange) findGaps(pair price.Pair, rounds []consensus.Round) (found []string) {
	longest := consensus.Round(r.longestPause() / time.Second)
	end := consensus.Round(r.to.Unix())
	previous := consensus.Round(r.from.Unix()) - 1 // so the first price may come up to an interval later
	for _, round := range append(slices.Sorted(slices.Values(rounds)), end) {
		switch {
		case round == previous:
			found = append(found, fmt.Sprintf("DOUBLE  %s  %s", pair, round.Start().Format(timeFormat)))
		case round-previous > longest:
			found = append(found, r.describeGap(pair, previous, round))
		}
		previous = round
	}
	return found
}

// longestPause returns the longest time from a price to the next, rounded up to whole rounds.
func (r *roundRange) longestPause() time.Duration {
	rounded := (r.maxQuiet + r.interval - 1).Truncate(r.interval)
	return max(r.interval, rounded)
}

// describeGap names the rounds between two prices.
func (r *roundRange) describeGap(pair price.Pair, previous, next consensus.Round) string {
	interval := consensus.Round(r.interval / time.Second)
	first := (previous + interval) / interval * interval
	last := (next - 1) / interval * interval
	return fmt.Sprintf("GAP     %s  %s to %s, rounds without a price: %d",
		pair, first.Start().Format(timeFormat), last.Start().Format(timeFormat), (last-first)/interval+1)
}
