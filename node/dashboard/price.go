package dashboard

import (
	"fmt"
	"math"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
)

// priceView is the price of a pair at present.
type priceView struct {
	history.Latest // without a price if there is none yet
	MadeUp         bool
	Format         priceFormat
	Today          bool   // it was seen on the day of the page, so the time of day is enough
	Place          int    // of the price between lowest and highest, 0 to 1000
	Next           string // when the next price comes: "in 6 min"
	Rule           string // "every 10 min, 3 of 4 must sign"
}

func newPriceView(
	latest history.Latest, madeUp bool, format priceFormat, policy *consensus.Policy, now time.Time,
) priceView {
	return priceView{
		Latest: latest,
		MadeUp: madeUp,
		Format: format,
		Today:  latest.Proof.ObservedTime.Truncate(day).Equal(now.Truncate(day)),
		Place:  placeInBand(&latest),
		Next:   describeNext(policy, now),
		Rule:   describeRule(policy, now),
	}
}

// IsLong reports whether the price needs more room than a phone has beside other things.
func (p *priceView) IsLong() bool {
	const usual = len("1,234,567.00")
	return len(p.Format.Price(p.Price)) > usual
}

func placeInBand(latest *history.Latest) int {
	lowest := toFloat(latest.Lowest)
	width := toFloat(latest.Highest) - lowest
	if width <= 0 {
		return 500
	}
	return int(math.Round(1000 * (toFloat(latest.Price) - lowest) / width))
}

func describeNext(policy *consensus.Policy, now time.Time) string {
	if policy.DeviationThreshold > 0 {
		return "on a " + global.Percent(policy.DeviationThreshold, -1) + " move"
	}
	nextRound := policy.RoundAt(now).Start().Add(policy.Interval)
	return "in " + span(nextRound.Sub(now.Truncate(time.Second)))
}

func describeRule(policy *consensus.Policy, now time.Time) string {
	when := every(policy.Interval)
	if policy.DeviationThreshold > 0 {
		when = "at least " + every(policy.Heartbeat)
	}
	term := policy.At(now)
	if term.Open {
		return fmt.Sprintf("%s, quorum of %d", when, term.Quorum)
	}
	return fmt.Sprintf("%s, quorum %d of %d", when, term.Quorum, len(term.Members))
}

// latestOf returns the latest price of a pair. If there is none yet, only Pair is set.
func latestOf(n api.Node, pair price.Pair) history.Latest {
	latest, _ := n.Latest(pair)
	latest.Pair = pair
	return latest
}
