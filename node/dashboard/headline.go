package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// withPrices rewrites the headline to say which pairs get no prices, which is what visitors want to know first.
// Health checks wait for a fault to persist, so withPrices also looks at the margins. latest has every pair.
func (c checks) withPrices(latest []history.Latest, selected price.Pair, d *diagnosis) checks {
	var halted, overdue []price.Pair
	var ages []int64 // of the overdue prices
	for i := range latest {
		switch l := &latest[i]; {
		case l.Halted:
			halted = append(halted, l.Pair)
		case l.Price.IsZero():
			overdue = append(overdue, l.Pair)
		case l.Stale:
			overdue, ages = append(overdue, l.Pair), append(ages, l.Age)
		}
	}
	affected := slices.Clone(overdue)
	for _, v := range d.stalled {
		affected = append(affected, v.Pair)
	}
	slices.Sort(affected)
	affected = slices.Compact(affected)

	if c.State == health.OK && (len(affected) > 0 || cmp.Or(d.network.Margin, new(members.Margin)).Excluded > 0) {
		c.State, c.Headline = health.Warning, "Degraded"
	}
	switch {
	case len(affected) > len(overdue):
		c.Headline = "No quorum for " + describePairs(affected, len(latest))
	case len(overdue) > 0:
		c.Headline = describeOverdue(overdue, len(latest), ages)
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

// describeOverdue returns the headline for pairs that need a new price. ages, in milliseconds, omits the pairs
// that never had one.
func describeOverdue(pairs []price.Pair, total int, ages []int64) string {
	switch {
	case len(ages) == 0 && len(pairs) == total:
		return "No price yet"
	case len(ages) == 0:
		return "No price yet for " + describePairs(pairs, total)
	}
	age := formatDuration(time.Duration(slices.Min(ages)) * time.Millisecond)
	if len(pairs) == 1 {
		return fmt.Sprintf("No new %s price for %s", pairs[0], age)
	}
	return fmt.Sprintf("No new price for %s in %s", describePairs(pairs, total), age)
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
