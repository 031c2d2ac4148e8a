package source

import (
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// quote returns a feed's quote from the responses so far.
func (f *fetch) quote(fd *feed) *rules.Quote {
	if f.quotes == nil {
		f.quotes = make(map[*feed]*rules.Quote, len(f.wanted))
	}
	if f.quotes[fd] == nil {
		f.quotes[fd] = f.newQuote(fd)
	}
	return f.quotes[fd]
}

// cappedQuote is like quote, but applies the pair's own cap.
func (f *fetch) cappedQuote(fd *feed) rules.Quote {
	q := *f.quote(fd) // a copy, because conversions with this pair must not see its cap
	if err := fd.capTrial.Check(q.Price, fd.Cap, f.roundStart()); err != nil {
		q.Price, q.Err = price.Price{}, err
	}
	q.Price, q.Uncapped = q.Price.Capped(fd.Cap.At(f.roundStart()))
	return q
}

// newQuote passes a feed's results to the rules, and timestamps the outcome.
func (f *fetch) newQuote(fd *feed) *rules.Quote {
	now := f.Now().UTC()
	inputs := make([]rules.Input, 0, 8) // stays on the stack
	for _, r := range fd.routes {
		inputs = append(inputs, f.inputOf(r))
	}
	q := fd.Quote(inputs, f.MaxDeviation)

	recording := f.recording.Load()
	q.Recorded = fd.usesExchange && f.recorded.Load()
	q.MadeUp = fd.usesExchange && recording != nil && *recording != fd.Pair
	q.At = now
	if !q.Price.IsZero() {
		q.At = f.arrivalOf(q)
	}
	return q
}

// inputOf returns a route's result. A source that hasn't responded yet counts as down.
func (f *fetch) inputOf(r route) rules.Input {
	result, known := f.results[r.listing]
	if r.notQueried != nil {
		result.Err = r.notQueried
	} else if !known {
		result.Err = errTimeout
	}
	result.Source = r.source.Name
	result.WasUnlisted = r.listing.wasUnlisted
	if custom := r.source.custom; custom != nil { // only now, because a reused response may be from an earlier round
		result.Cap = custom.Cap.At(f.roundStart())
	}
	in := rules.Input{
		Result:    result,
		Market:    r.listing.pair,
		HasHaltIf: r.source.custom != nil && r.source.custom.HaltIf.Path != "",
	}
	if r.leg != nil {
		in.Leg = f.quote(r.leg)
	}
	return in
}

// arrivalOf returns when the response with a quote's price arrived, or that of its leg if it is older. Subtracting
// the age from the quote's time stays correct even if the wall clock has been adjusted since.
func (f *fetch) arrivalOf(q *rules.Quote) time.Time {
	chosen := q.Chosen()
	age := time.Since(f.began) - chosen.Took
	arrival := q.At.Add(-age)
	if c := chosen.Conversion; c != nil && c.Leg.At.Before(arrival) {
		return c.Leg.At
	}
	return arrival
}
