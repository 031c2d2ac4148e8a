package source

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

// quote is a feed's quote, with the results that it was made from.
type quote struct {
	price.Quote
	results []sourceResult // parallel to Quote.Sources
}

// quote returns a feed's quote from the responses so far.
func (f *fetch) quote(fd *feed) *quote {
	if f.quotes == nil {
		f.quotes = make(map[*feed]*quote, len(f.wanted))
	}
	if f.quotes[fd] == nil {
		f.quotes[fd] = f.newQuote(fd)
	}
	return f.quotes[fd]
}

// newQuote prices a pair or a leg. The rules use these terms:
//
//   - Two prices agree if they are within ppm, which is GP_MAXDEVIATION.
//   - A leg is the rate that converts a source's price to the pair's currency. A direct source needs none.
//   - A leg is trusted if it has a live price, and no single wrong source can have set it. It is doubtful if it
//     isn't trusted, or if two of the pair's direct sources agree.
//   - A result is live unless it is reused from an earlier fetch, because its source has a refresh.
//   - A wide book has a spread of more than 1%.
func (f *fetch) newQuote(fd *feed) *quote {
	ppm := f.MaxDeviation
	q := f.emptyQuote(fd)

	// 1. Take each source's result, in the pair's currency. A leg goes through these same steps first.
	for i, r := range fd.routes {
		q.results[i] = f.resultOf(r)
	}

	// 2. Don't believe a halt that most sources deny (halt.go).
	f.rejectFalseHalts(fd, q.results)

	// 3. Drop the reused prices that the live ones contradict (reuse.go).
	fd.dropOutdated(q.results, ppm)

	// 4. Choose a price with the tolerance (tolerance.go) or else the strict rule (rule.go), and check its bounds.
	q.Price, q.Err = fd.decide(q.results, ppm)
	q.Sources = toSourcePrices(q.results)

	// 5. Note whether the tolerance could do without another source (tolerance.go).
	q.Thin = fd.isThin(q.results, ppm)

	// 6. Timestamp the price. If there is none, tell a closed market from an outage (halt.go).
	switch {
	case q.Err == nil:
		q.At = f.arrivalOf(q)
	case fd.isHalted(q.results, ppm):
		q.Err, q.Thin = price.ErrHalted, false
	case errors.Is(q.Err, errSourceFailed):
		q.Err = nil // that source's own error says why
	}
	return q
}

// decide applies the feed's tolerance, rule and bounds to its sources' results. It may give wide books among them a
// price.
func (fd *feed) decide(results []sourceResult, ppm uint64) (p price.Price, err error) {
	p = fd.tolerantMedian(results, ppm)
	if p.IsZero() {
		p, err = Rule(fd.Rule).combine(results, fd.Minimum, ppm, fd.objectors)
		if err != nil {
			return price.Price{}, err
		}
	}
	// Only the bounds can stop a redenomination once most sources have switched to the new unit.
	if err := fd.Bounds.Check(p); err != nil {
		return price.Price{}, err
	}
	return p, nil
}

// emptyQuote returns a quote with the current time, and room for the results.
func (f *fetch) emptyQuote(fd *feed) *quote {
	recording := f.recording.Load()
	return &quote{
		Quote: price.Quote{
			Pair:     fd.Pair,
			At:       f.Now().UTC(),
			Recorded: fd.usesExchange && f.recorded.Load(),
			MadeUp:   fd.usesExchange && recording != nil && *recording != fd.Pair,
		},
		results: make([]sourceResult, len(fd.routes)),
	}
}

// resultOf returns a route's result in the pair's currency. A source that hasn't responded yet counts as down.
func (f *fetch) resultOf(r route) sourceResult {
	result, known := f.results[r.listing]
	if !r.listing.isTraded {
		result.Err = price.ErrNoSuchPair
	} else if !known {
		result.Err = errTimeout
	}
	result.Source = r.source.Name
	if r.leg != nil {
		convert(&result, r.listing.pair, f.quote(r.leg))
	}
	return result
}

// arrivalOf returns when the response with a quote's price arrived, or that of its leg if it is older. Subtracting
// the age from the quote's time stays correct even if the wall clock has been adjusted since.
func (f *fetch) arrivalOf(q *quote) time.Time {
	chosen := firstWithPrice(q.results, q.Price)
	age := time.Since(f.began) - chosen.Took
	arrival := q.At.Add(-age)
	if leg := legOf(chosen); leg != nil && leg.At.Before(arrival) {
		return leg.At
	}
	return arrival
}

// firstWithPrice returns the source of a price that a rule has chosen. There is one, because no rule averages.
func firstWithPrice(results []sourceResult, p price.Price) sourceResult {
	return results[slices.IndexFunc(results, func(s sourceResult) bool { return s.Price == p })]
}

// convert turns a source's result for a market into a result in the leg's other currency.
func convert(result *sourceResult, market price.Pair, leg *quote) {
	result.Conversion = &price.Conversion{Pair: market, Price: result.Price, Leg: &leg.Quote}
	result.Price = converted(result.Price, result.Conversion)
	switch {
	case errors.Is(leg.Err, price.ErrHalted) && !isUnlisted(*result):
		result.discard(fmt.Errorf("%s is %w", leg.Pair, price.ErrHalted))
	case result.Err != nil: // keep the source's own error
	case leg.Price.IsZero(): // the leg's error isn't wrapped, because this source does list its pair
		result.Err = fmt.Errorf("no %s price to convert with (%s)", leg.Pair, explainNoPrice(leg).Error())
	case result.Price.IsZero():
		result.Err = errors.New("the converted price is out of range")
	}
}

// converted applies a conversion, which may be nil, to a price from its market.
func converted(p price.Price, c *price.Conversion) price.Price {
	switch {
	case c == nil:
		return p
	case c.Leg.Pair.Quote() == c.Pair.Quote():
		return p.Div(c.Leg.Price, convertedDigits)
	}
	return p.Mul(c.Leg.Price, convertedDigits)
}
