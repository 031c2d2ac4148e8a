package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/internal/agreement"
	"github.com/gossip-price/gossip-price/node/internal/margin"
	"github.com/gossip-price/gossip-price/node/members"
)

// withPrices rewrites the headline to say which pairs get no prices, which is what visitors want to know first.
// Health checks wait for a fault to persist, so withPrices also looks at the margins. latest has every pair.
func (c checks) withPrices(latest []history.Latest, selected price.Pair, n *members.Network) checks {
	var halted, overdue []price.Pair
	var ages []time.Duration // of the overdue pairs that have a price
	for i := range latest {
		switch l := &latest[i]; {
		case l.Halted:
			halted = append(halted, l.Pair)
		case l.Price.IsZero():
			overdue = append(overdue, l.Pair)
		case l.Stale:
			overdue, ages = append(overdue, l.Pair), append(ages, time.Duration(l.Age)*time.Millisecond)
		}
	}
	affected := slices.Clone(overdue)
	weakest := cmp.Or(n.Margin, new(members.Margin))
	if weakest.Failures < 0 {
		for _, v := range margin.Current(n) {
			if margin.Weakest(n, []*agreement.Verdict{v}).Failures < 0 {
				affected = append(affected, v.Pair)
			}
		}
	}
	slices.Sort(affected)
	affected = slices.Compact(affected)

	if c.State == health.OK && (len(affected) > 0 || weakest.Excluded > 0) {
		c.State, c.Headline = health.Warning, "Degraded"
	}
	switch {
	case len(affected) > len(overdue):
		c.Headline = "No quorum for " + describePairs(affected, len(latest))
	case len(ages) > 0:
		c.Headline = "No new price for " + describePairs(overdue, len(latest)) + " in " + formatDuration(slices.Min(ages))
	case len(overdue) > 0:
		c.Headline = "No price yet for " + describePairs(overdue, len(latest))
	case slices.Equal(halted, []price.Pair{selected}):
		c.Headline += ". " + string(selected) + " is halted"
	case slices.Contains(halted, selected):
		c.Headline += ". Prices are halted for " + describePairs(halted, len(latest))
	case slices.ContainsFunc(c.Problems, func(p problem) bool { return p.Name == "store" && p.State == health.Failing }):
		c.Headline = "Prices are being signed but not stored"
	case c.State != health.OK:
		c.Headline += ", but prices are still being signed"
	}
	return c
}

func describePairs(pairs []price.Pair, total int) string {
	switch len(pairs) {
	case 1:
		return string(pairs[0])
	case total:
		return fmt.Sprintf("all %d pairs", total)
	}
	return fmt.Sprintf("%d of %d pairs (%s)", len(pairs), total, health.Named(pairs, ", "))
}
