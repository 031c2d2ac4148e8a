package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

// Summary summarizes a gossip node. Its checks wait for a fault to persist, so the summary also looks at the margin and
// the prices that are shown beside it. The headline mentions a halt only if it affects the selected pair.
func (r *Report) Summary(selected price.Pair) Summary {
	var overdue []price.Pair
	var ages []time.Duration // of the overdue pairs that have a price
	for _, o := range r.Overdue {
		overdue = append(overdue, o.Pair)
		if !o.Observed.IsZero() {
			ages = append(ages, r.Now.Sub(o.Observed))
		}
	}
	affected := slices.Concat(overdue, r.Network.pairsWithoutQuorum())
	slices.Sort(affected)
	affected = slices.Compact(affected)

	s := Summarize(r.Checks)
	isMarginReduced := r.Network.Margin != nil && r.Network.Margin.Excluded > 0
	if s.State == OK && (len(affected) > 0 || isMarginReduced) {
		s.setState(Warning)
	}

	// Readers want to know first which pairs get no prices.
	halted, _ := r.haltedPairs()
	unsigned := r.unsignedPairs()
	switch total := len(r.Policy.Pairs); {
	case s.State != OK && r.isStarting(s.Problems):
		s.Headline, s.IsStarting = "Starting", true
	case len(affected) > len(overdue):
		s.Headline = "No quorum for " + describePairs(affected, total)
	case len(ages) > 0:
		s.Headline = "No new price for " + describePairs(overdue, total) + " in " + FormatDuration(slices.Min(ages))
	case len(overdue) > 0:
		s.Headline = "No price yet for " + describePairs(overdue, total)
	case slices.Equal(halted, []price.Pair{selected}):
		s.Headline += ". " + string(selected) + " is halted"
	case slices.Contains(halted, selected):
		s.Headline += ". Prices are halted for " + describePairs(halted, total)
	case StateOf(r.Checks, StoreCheck) == Failing:
		s.Headline = "Prices are being signed but not stored"
	case s.State != OK && len(unsigned) > 0:
		s.Headline += ". This round has no price yet for " + describePairs(unsigned, total)
	case s.State != OK:
		s.Headline += ", but prices are still being signed"
	}
	return s
}

// unsignedPairs returns the pairs that the newest round should have signed by now. A verdict blames nobody until its
// attempt is over, but the headline mustn't claim meanwhile that prices are being signed.
func (r *Report) unsignedPairs() (pairs []price.Pair) {
	const usualTime = 3 * time.Second
	if len(r.Network.Verdicts) == 0 {
		return nil
	}
	for _, v := range r.Network.Verdicts[len(r.Network.Verdicts)-1] {
		mayBeQuiet := r.Policy.Threshold(v.Pair) > 0 && v.Agreeing >= v.Quorum
		if !v.Settled() && !mayBeQuiet && r.Now.Sub(v.Round.Start()) >= usualTime {
			pairs = append(pairs, v.Pair)
		}
	}
	return pairs
}

func (n *Network) pairsWithoutQuorum() (pairs []price.Pair) {
	for _, c := range n.counts {
		if c.failures < 0 {
			pairs = append(pairs, c.verdict.Pair)
		}
	}
	return pairs
}

func describePairs(pairs []price.Pair, total int) string {
	switch len(pairs) {
	case 1:
		return string(pairs[0])
	case total:
		return fmt.Sprintf("all %d pairs", total)
	}
	return fmt.Sprintf("%d of %d pairs (%s)", len(pairs), total, Named(pairs, ", "))
}

// FormatDuration formats the absolute value of d in a single unit, rounding down.
func FormatDuration(d time.Duration) string {
	d = d.Abs()
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}
