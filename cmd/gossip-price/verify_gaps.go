package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// roundRange says which rounds must have a price.
type roundRange struct {
	from     time.Time     // included
	to       time.Time     // excluded
	due      time.Time     // only rounds that begin before it must have a price
	interval time.Duration // from a round to the next
	maxQuiet time.Duration // GP_HEARTBEAT; 0 if every round has a price
}

// set sets the begin and the end. The running round and later ones are not due.
func (r *roundRange) set(from, to, now time.Time) error {
	if from.Equal(to) {
		return errors.New("the range ends where it begins: want a later --to")
	}
	if from.After(now) {
		return fmt.Errorf("the range begins at %s, in the future: want an earlier --from",
			input.FormatTime(from))
	}
	r.from = from
	r.to = to
	r.due = to
	seconds := int64(r.interval / time.Second)
	if running := time.Unix(now.Unix()/seconds*seconds, 0).UTC(); running.Before(to) {
		r.due = running
	}
	return nil
}

func (r *roundRange) contains(round consensus.Round) bool {
	return !round.Start().Before(r.from) && round.Start().Before(r.to)
}

// findGaps returns a line for each time that a pair has no price for too long, and for each second price of a
// round.
func (r *roundRange) findGaps(pair price.Pair, rounds []consensus.Round) (found []string) {
	longest := consensus.Round(r.longestPause() / time.Second)
	previous := firstSecond(r.from) - 1 // so the first price may come up to an interval later
	for _, round := range slices.Sorted(slices.Values(rounds)) {
		switch {
		case round == previous:
			found = append(found, fmt.Sprintf("DOUBLE  %s  %s", pair, roundTime(round)))
		case round-previous > longest:
			found = append(found, r.describeGap(pair, previous, round))
		}
		previous = round
	}
	end := consensus.Round(r.due.Unix())
	if end > previous+longest {
		found = append(found, r.describeGap(pair, previous, end))
	}
	return found
}

// firstSecond returns the first whole second from a time on. Rounds begin at whole seconds.
func firstSecond(t time.Time) consensus.Round { return consensus.Round(t.Add(time.Second - 1).Unix()) }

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
		pair, roundTime(first), roundTime(last), (last-first)/interval+1)
}

func roundTime(round consensus.Round) string { return input.FormatTime(round.Start()) }
