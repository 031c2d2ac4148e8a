package audit

import (
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// Range is a range of rounds that must all have a price.
type Range struct {
	From      time.Time     // inclusive
	To        time.Time     // exclusive
	Due       time.Time     // only rounds that start before this time must have a price
	Interval  time.Duration // round length; at least a second
	Heartbeat time.Duration // GP_HEARTBEAT; 0 if every round has a price
}

// SetBounds sets From, To and Due. The current round and later ones are not required to have a price.
func (r *Range) SetBounds(from, to, now time.Time) {
	r.From, r.To, r.Due = from, to, to
	seconds := int64(r.Interval / time.Second)
	if running := time.Unix(now.Unix()/seconds*seconds, 0).UTC(); running.Before(to) {
		r.Due = running
	}
}

func (r *Range) contains(round consensus.Round) bool {
	return !round.Start().Before(r.From) && round.Start().Before(r.To)
}

// findGaps returns a line for each gap in a pair's prices, and for each duplicate price in a round. These
// lines also appear in the JSON summary.
func (r *Range) findGaps(pair price.Pair, rounds []consensus.Round) (found []string) {
	longest := consensus.Round(r.maxSpacing() / time.Second)
	previous := firstSecond(r.From) - 1 // the first price may be up to one interval after the start
	for _, round := range slices.Sorted(slices.Values(rounds)) {
		switch {
		case round == previous:
			found = append(found, fmt.Sprintf("DOUBLE  %s  %s", pair, roundTime(round)))
		case round-previous > longest:
			found = append(found, r.describeGap(pair, previous, round))
		}
		previous = round
	}
	end := consensus.Round(r.Due.Unix())
	if end > previous+longest {
		found = append(found, r.describeGap(pair, previous, end))
	}
	return found
}

// firstSecond rounds t up to a whole second. Rounds start on whole seconds.
func firstSecond(t time.Time) consensus.Round { return consensus.Round(t.Add(time.Second - 1).Unix()) }

// maxSpacing returns the longest time allowed between consecutive prices, rounded up to whole rounds.
func (r *Range) maxSpacing() time.Duration {
	rounded := (r.Heartbeat + r.Interval - 1).Truncate(r.Interval)
	return max(r.Interval, rounded)
}

// describeGap describes the missing rounds between two prices.
func (r *Range) describeGap(pair price.Pair, previous, next consensus.Round) string {
	interval := consensus.Round(r.Interval / time.Second)
	first := (previous + interval) / interval * interval
	last := (next - 1) / interval * interval
	return fmt.Sprintf("GAP     %s  %s to %s, rounds without a price: %d",
		pair, roundTime(first), roundTime(last), (last-first)/interval+1)
}

func roundTime(round consensus.Round) string { return input.FormatTime(round.Start()) }
