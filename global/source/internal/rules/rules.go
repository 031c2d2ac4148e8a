// Package rules owns the decision of a pair's price from the results of its sources. It may use the settings in package
// feeds, but does no I/O and reads no clock.
//
// Start at Pricer.Quote, which makes the decisions in order.
//
// The rules use these terms:
//
//   - Two prices agree if they are within ppm, which is GP_MAXDEVIATION.
//   - A leg is the rate that converts a source's price to the pair's currency. A direct source needs none.
//   - A leg is trusted if it has a live price, and no single wrong source can have set it. It is doubtful if it
//     isn't trusted, or if two of the pair's direct sources agree (legs.go).
//   - Results back a price if one agrees with it, or two lie on either side of it (agreement.go).
//   - A result is live unless it is reused from an earlier fetch, because its source has a refresh.
//   - A wide book has a spread of more than 1% (spread.go).
package rules

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

// Input is one source's result for a pair, and what the rules need to know about that source.
type Input struct {
	Result               // in the currency of Market
	Market    price.Pair // what the source trades
	Leg       *Quote     // nil for a direct source
	HasHaltIf bool       // the source can report a closed market
}

// Quote is a pair's price, or the reason why it has none, with the results that it was made from.
type Quote struct {
	price.Quote
	Results []Result // parallel to Sources, in the pair's currency
}

// Pricer prices one pair or leg.
type Pricer struct {
	feeds.Feed
	IsSignedLeg bool // the pair is signed and converts others, so its default rule is feeds.LegRule
}

// Quote applies the rules to inputs, which are parallel to Sources. It keeps no state, so a fetch may call it after
// each response. The caller timestamps the quote.
func (pr *Pricer) Quote(inputs []Input, ppm uint64) *Quote {
	q := &Quote{Quote: price.Quote{Pair: pr.Pair}, Results: make([]Result, len(inputs))}

	// 1. Apply each source's cap, and convert its result to the pair's currency (convert.go).
	for i := range inputs {
		in := &inputs[i]
		q.Results[i] = in.Result
		q.Results[i].Price, q.Results[i].Uncapped = in.Price.Capped(in.Cap)
		if in.Leg != nil {
			convert(&q.Results[i], in.Market, in.Leg)
		}
	}

	// 2. Don't believe a halt that most sources deny (halt.go).
	rejectFalseHalts(inputs, q.Results)

	// 3. Drop the reused prices that the live ones contradict (outdated.go).
	dropOutdated(q.Results, ppm)

	// 4. Choose a price with the tolerance (tolerance.go) or else the strict rule (strict.go, which applies first.go
	// or median.go). Check it against the direct sources (legs.go) and its bounds.
	q.Price, q.Err = pr.Decide(q.Results, ppm)
	q.Sources = toSourcePrices(q.Results)

	// 5. Note whether the tolerance could do without another source (tolerance.go).
	q.Thin = pr.isThin(q.Results, ppm)

	// 6. If there is no price, tell a closed market from an outage (halt.go).
	switch {
	case q.Err == nil:
	case pr.isClosed(q.Results, ppm):
		q.Err, q.Thin = price.ErrHalted, false
	case errors.Is(q.Err, errSourceFailed):
		q.Err = nil // that source's own error says why
	}
	return q
}

// Decide applies the feed's tolerance, rule and bounds to its sources' results. It may give wide books among them a
// price.
func (pr *Pricer) Decide(results []Result, ppm uint64) (p price.Price, err error) {
	p = pr.tolerantMedian(results, ppm)
	if p.IsZero() {
		p, err = combine(pr.Rule, results, pr.Minimum, ppm)
		if pr.IsSignedLeg && pr.Minimum == 0 && errors.Is(err, tooFewError{priced: 1, minimum: 2}) {
			err = fmt.Errorf("%w; to accept one source for a pair that is also a leg, set rule: first in the feeds file", err)
		}
		if err != nil {
			return price.Price{}, err
		}
	}
	if leadsAwayFromDirect(results, p, ppm) {
		return price.Price{}, errDirectDisagree
	}
	// Only the bounds can stop a redenomination once most sources have switched to the new unit.
	if err := pr.Bounds.Check(p); err != nil {
		return price.Price{}, err
	}
	return p, nil
}

// Chosen returns the result that the price came from. The quote must have a price.
func (q *Quote) Chosen() Result { return firstWithPrice(q.Results, q.Price) }

// IsConfirmed reports whether two independent sources agree with the price.
func (q *Quote) IsConfirmed(ppm uint64) bool { return isConfirmed(q.Results, q.Price, ppm) }

// IsUnsettled reports whether further results could still overturn a quote's price: none of its direct sources agrees
// with it, or it is a tolerant median that most of the sources don't agree with.
func (pr *Pricer) IsUnsettled(q *Quote, ppm uint64) bool {
	listed := filter(q.Results, func(s Result) bool { return !isAbsent(s) })
	if direct := filter(listed, isDirect); len(direct) > 0 && countNear(direct, q.Price, ppm) == 0 {
		return true
	}
	return pr.IsTolerant(ppm) && !isMajority(countNear(listed, q.Price, ppm), len(listed))
}

// Median returns the median of the sources' prices, and whether most of them agree with it.
func (q *Quote) Median(ppm uint64) (median price.Price, hasMajority bool) {
	all := agreementOf(q.Results, ppm)
	return all.median, isMajority(all.near, all.priced)
}

// ExplainNoPrice returns the main reason that a quote has no price.
func (q *Quote) ExplainNoPrice() error {
	hasFailed := func(r Result) bool { return r.Err != nil && !IsUnlisted(r) }
	i := slices.IndexFunc(q.Results, hasFailed)
	switch {
	case len(q.Results) == 0:
		return errNoSource
	case errors.Is(q.Err, price.ErrHalted):
		i = slices.IndexFunc(q.Results, IsHalted)
	case q.Err != nil && i < 0:
		return q.Err
	case q.Err != nil:
		return fmt.Errorf("%w (%s: %w)", q.Err, q.Results[i].Source, q.Results[i].Err)
	case i < 0 || agreementOf(q.Results, 0).priced > 0: // only the primary source matters
		i = 0
	}
	return fmt.Errorf("%s: %w", q.Results[i].Source, q.Results[i].Err)
}
