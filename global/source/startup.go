package source

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// FetchAtStartup is Fetch for the round in which a node starts. The next round repeats its requests even if they have a
// refresh, because nodes restart at different times and would otherwise reuse different prices. Its responses stand in
// only while those requests fail. The pairs that are also in tested are fetched only to show that the node can get a
// price, so they leave no objection behind.
//
// old lists the tested pairs that have no price only because the response that the round was signed with has since
// exceeded max_age.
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
	for _, fd := range wanted {
		if isTested(fd) && f.isBetweenPublications(fd) {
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

// isBetweenPublications reports whether a feed has neither a price nor a halt, but gets a price from the old responses
// that this round may have been signed with.
func (f *fetch) isBetweenPublications(fd *feed) bool {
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
		result, isKnown := f.results[r.listing]
		if isOld(result) && f.mayHaveSigned(fd.Pair, r) {
			result, usesOld = r.listing.atAnyAge, true
		}
		if isKnown {
			lenient.results[r.listing] = result
		}
	}
	return usesOld && !lenient.quote(fd).Price.IsZero()
}

// mayHaveSigned reports whether a pair may have been signed in this round with a route's latest response. That response
// must have met max_age when the round began, and existed when the pair got its price. Any other old response may come
// from a source whose delay always exceeds max_age.
func (f *fetch) mayHaveSigned(pair price.Pair, r route) bool {
	at := r.listing.priceTime
	if r.source.custom == nil || floor(f.planned, f.Interval).Sub(at) > r.source.custom.MaxAge {
		return false
	}
	return f.LastSigned == nil || at.Sub(f.LastSigned(pair)) <= f.ClockSkew
}

func isOld(r rules.Result) bool {
	return errors.Is(r.Err, rules.ErrStale) || errors.Is(r.Err, errStaleCopy)
}
