package source

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// recheckAfter is the shortest time between two requests that can show whether a response's time moves.
const recheckAfter = 5 * time.Second

// oldResponse is a listing's first well-formed response that exceeded max_age. One response can't tell a delayed source
// from one that is between publications. Two can, because only a delayed source's time moves while it stays too old.
type oldResponse struct {
	result      rules.Result // without max_age
	priceTime   time.Time
	recheckAt   time.Time
	isRechecked bool // even a failed request counts, so that a quota can't keep the node unready
	isDelayed   bool
}

// FetchAtStartup is Fetch for the round in which a node starts. The next round repeats its requests even if they have a
// refresh, because nodes restart at different times and would otherwise reuse different prices. Its responses stand in
// only while those requests fail. The pairs that are also in tested are fetched only to show that the node can get a
// price, so they leave no objection behind.
//
// old lists the tested pairs that have no price only because a source is between publications. It takes two calls, at
// least five seconds apart, to tell that from a source whose delay exceeds max_age.
func (m *Market) FetchAtStartup(
	ctx context.Context, pairs, tested []price.Pair, found func(price.Quote),
) (old []price.Pair, _ error) {
	wanted := m.feedsOf(pairs)
	isTested := func(fd *feed) bool { return slices.Contains(tested, fd.Pair) }
	f := m.fetchFeeds(ctx, wanted, slices.DeleteFunc(slices.Clone(wanted), isTested))
	nextRound := floor(f.planned, m.Interval).Add(m.Interval)
	for l := range f.results {
		l.reusable.retryBy(nextRound)
	}
	testedFeeds := slices.DeleteFunc(slices.Clone(wanted), func(fd *feed) bool { return !isTested(fd) })
	excused := f.excuseOldResponses(testedFeeds)
	for _, fd := range testedFeeds {
		if f.isBetweenPublications(fd, excused) {
			old = append(old, fd.Pair)
		}
	}
	return old, f.report(found)
}

// readAtAnyAge notes what an old response would give a listing if there were no max_age.
func (l *listing) readAtAnyAge(s *feeds.Source, root any, date, now time.Time) {
	lenient := *s
	lenient.MaxAge = math.MaxInt64
	l.atAnyAge, l.priceTime = readPrice(&lenient, document{root, &l.ticker}, date, now)
}

// excuseOldResponses returns the result without max_age of each listing whose old response met max_age when the round
// began, and whose source has been rechecked without showing a delay.
func (f *fetch) excuseOldResponses(tested []*feed) map[*listing]rules.Result {
	sources := map[*listing]*feeds.Source{}
	for _, fd := range tested {
		for r := range fd.allRoutes {
			sources[r.listing] = r.source.custom
		}
	}
	excused := map[*listing]rules.Result{}
	for l, s := range sources {
		first := f.trackOldResponse(l)
		switch {
		case first == nil || floor(f.planned, f.Interval).Sub(first.priceTime) > s.MaxAge:
		case first.isDelayed:
			f.explainOld(l, "the source is delayed by more than max_age", "Raise max_age in GP_FEEDS.")
		case first.isRechecked:
			excused[l] = first.result
		default:
			l.reusable.retryBy(first.recheckAt)
			f.explainOld(l, "checking whether the source is delayed", "Wait for the next request, in about 30 seconds.")
		}
	}
	return excused
}

// trackOldResponse updates a listing's oldResponse with this fetch, and returns it. It returns nil if there is none.
func (f *fetch) trackOldResponse(l *listing) *oldResponse {
	result, first := f.results[l], f.oldResponses[l]
	hasOldPrice := isOld(result) && rules.HasPriceOrBook(l.atAnyAge)
	switch {
	case hasPriceOrHalt(result):
		delete(f.oldResponses, l)
	case first == nil && hasOldPrice:
		f.oldResponses[l] = &oldResponse{result: l.atAnyAge, priceTime: l.priceTime, recheckAt: f.planned.Add(recheckAfter)}
	case first == nil || errors.Is(result.Err, price.ErrNotAsked):
	case hasOldPrice && l.priceTime.Sub(first.priceTime) > recheckAfter/2: // a time from an Age header isn't exact
		first.isDelayed = true
	case !f.planned.Before(first.recheckAt):
		first.isRechecked = true
	}
	return f.oldResponses[l]
}

// explainOld adds a finding and its remedy to a listing's result, if that is an old response.
func (f *fetch) explainOld(l *listing, finding, remedy string) {
	if result := f.results[l]; isOld(result) {
		result.Err = &requestError{error: fmt.Errorf("%w; %s", result.Err, finding), cause: CauseMalformed, remedy: remedy}
		f.results[l], f.quotes = result, nil
	}
}

// isBetweenPublications reports whether a feed has neither a price nor a halt, but gets a price from excused responses.
func (f *fetch) isBetweenPublications(fd *feed, excused map[*listing]rules.Result) bool {
	if q := f.quote(fd); !q.Price.IsZero() || errors.Is(q.Err, price.ErrHalted) {
		return false
	}
	// The market may have moved since an old price, so only a gap of more than 100% counts as a disagreement.
	lenient := &fetch{
		Market:  &Market{Config: Config{Now: f.Now, MaxDeviation: 1_000_000}},
		results: map[*listing]rules.Result{},
	}
	usesOld := false
	for r := range fd.allRoutes {
		if result, isExcused := excused[r.listing]; isExcused {
			lenient.results[r.listing], usesOld = result, true
		} else if result, isKnown := f.results[r.listing]; isKnown {
			lenient.results[r.listing] = result
		}
	}
	return usesOld && !lenient.quote(fd).Price.IsZero()
}

func isOld(r rules.Result) bool {
	return errors.Is(r.Err, rules.ErrStale) || errors.Is(r.Err, errStaleCopy)
}
