package history

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
)

// Caps describes the caps that applied in the latest fetch of each pair, as [DescribeCaps] does.
func (h *History) Caps() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var quotes []price.Quote
	for _, q := range h.capped {
		quotes = append(quotes, q)
	}
	return DescribeCaps(quotes)
}

// DescribeCaps returns a sorted list with a phrase for each cap that applies to the quotes, their sources or their legs.
func DescribeCaps(quotes []price.Quote) (caps []string) {
	const format = "%s is %s, above its cap of %s"
	for _, q := range WithLegs(quotes) {
		if !q.Uncapped.IsZero() {
			caps = append(caps, fmt.Sprintf(format, q.Pair, q.Uncapped, q.Price))
		}
		for _, s := range q.Sources {
			market := PairOf(q.Pair)
			if s.Conversion != nil {
				market = s.Conversion.Pair
			}
			if c := capOf(&s); c != nil {
				caps = append(caps, fmt.Sprintf(format, string(market)+" from "+s.Source, c.Uncapped, c.Cap))
			}
		}
	}
	slices.Sort(caps)
	return slices.Compact(caps)
}

func (h *History) recordCaps(quotes []price.Quote) {
	for i := range quotes {
		if q := &quotes[i]; dependsOnCap(q) {
			h.capped[q.Pair] = *q
		} else {
			delete(h.capped, q.Pair)
		}
	}
}

func dependsOnCap(q *price.Quote) bool {
	for i := range q.Sources {
		if s := &q.Sources[i]; capOf(s) != nil || s.Conversion != nil && dependsOnCap(s.Conversion.Leg) {
			return true
		}
	}
	return !q.Uncapped.IsZero()
}

// capOf returns nil unless a source has a price, and that price comes from its cap.
func capOf(s *price.SourcePrice) *Capped {
	switch {
	case s.Uncapped.IsZero() || s.Price.IsZero():
		return nil
	case s.Conversion != nil:
		return &Capped{Cap: s.Conversion.Price, Uncapped: s.Uncapped}
	}
	return &Capped{Cap: s.Price, Uncapped: s.Uncapped}
}

// describeOtherLimits returns a clause that names the voters whose limits on a pair differ from this node's, or "".
func (h *History) describeOtherLimits(v *agreement.Verdict) string {
	var others []string
	for _, vote := range v.Votes() {
		if limits, differs := h.policy.LimitsOf(vote.Member)[v.Pair]; differs {
			others = append(others, fmt.Sprintf("%s has %s", h.policy.Members().Names().Label(vote.Member), limits))
		}
	}
	if len(others) == 0 {
		return ""
	}
	return fmt.Sprintf("; the limits differ: this node has %s; %s", h.policy.Limits[v.Pair], strings.Join(others, "; "))
}
