package dashboard

import (
	"fmt"
	"math"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/history"
)

// priceView is the data for the current price at the top of the page.
type priceView struct {
	history.Latest // Price is zero if there is none yet
	MadeUp         bool
	Capped         bool
	Format         priceFormat
	Today          bool   // observed today (UTC), so the date can be omitted
	Position       int    // position of the price between Lowest and Highest, 0 to 1000
	Next           string // when the next update is due, such as "in 6 min"
	Rule           string // such as "every 10 min, quorum 3 of 4"
	Quorum         int
	MaxAgeMs       int64 // for the examples: an age that a current price never reaches
}

func newPriceView(
	latest history.Latest, madeUp bool, format priceFormat, policy *consensus.Policy, now time.Time,
) priceView {
	return priceView{
		Latest:   latest,
		MadeUp:   madeUp,
		Capped:   policy.Limits[latest.Pair].Cap.IsReachedBy(latest.Price, latest.RoundTime.Time),
		Format:   format,
		Today:    latest.Proof.ObservedTime.Truncate(day).Equal(now.Truncate(day)),
		Position: positionInBand(&latest),
		Next:     describeNext(policy, latest.Pair, now),
		Rule:     describeRule(policy, now),
		Quorum:   policy.At(now).Quorum,
		MaxAgeMs: max(time.Minute, policy.LongestPause()+policy.Interval+policy.ClockSkew).Milliseconds(),
	}
}

func positionInBand(latest *history.Latest) int {
	lowest := latest.Lowest.Float()
	width := latest.Highest.Float() - lowest
	if width <= 0 {
		return 500
	}
	return int(math.Round(1000 * (latest.Price.Float() - lowest) / width))
}

func describeNext(policy *consensus.Policy, pair price.Pair, now time.Time) string {
	if threshold := policy.Threshold(pair); threshold > 0 {
		return "on a " + global.Percent(threshold, -1) + " move"
	}
	nextRound := policy.RoundAt(now).Start().Add(policy.Interval)
	return "in " + health.FormatDuration(nextRound.Sub(now.Truncate(time.Second)))
}

func describeRule(policy *consensus.Policy, now time.Time) string {
	when := formatInterval(policy.Interval)
	if policy.DeviationThreshold > 0 {
		when = "at least " + formatInterval(policy.Heartbeat)
	}
	term := policy.At(now)
	if term.Open {
		return fmt.Sprintf("%s, quorum of %d", when, term.Quorum)
	}
	return fmt.Sprintf("%s, quorum %d of %d", when, term.Quorum, len(term.Members))
}
