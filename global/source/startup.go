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
// price.
//
// old lists the tested pairs that have no price only because a response has exceeded max_age since the round
// began.
func (m *Market) FetchAtStartup(
	ctx context.Context, pairs, tested []price.Pair, found func(price.Quote),
) (old []price.Pair, _ error) {
	f := m.fetchPairs(ctx, pairs)
	nextRound := f.roundStart().Add(m.Interval)
	for l := range f.results {
		l.reusable.retryBy(nextRound)
	}
	for _, fd := range f.wanted {
		if slices.Contains(tested, fd.Pair) && f.isBetweenPublications(fd) {
			old = append(old, fd.Pair)
		}
	}
	return old, f.report(found)
}

// readAtAnyAge notes what an old response would give a listing if there were no max_age.
func (l *listing) readAtAnyAge(s *feeds.Source, root any, date, now time.Time) {
	lenient := *s
	lenient.MaxAge = math.MaxInt64
	l.atAnyAge, l.priceTime = l.readPrice(&lenient, root, date, now)
}

// isBetweenPublications reports whether a feed has neither a price nor a halt, but gets a price from the old responses
// that met max_age earlier in this round.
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
		if isOld(result) && f.metMaxAgeInRound(r) {
			result, usesOld = r.listing.atAnyAge, true
		}
		if isKnown {
			lenient.results[r.listing] = result
		}
	}
	return usesOld && !lenient.quote(fd).Price.IsZero()
}

// metMaxAgeInRound reports whether a route's latest response met max_age at some time in this round. A source that is
// always delayed by less than max_age plus the round's age looks the same, so the node still warns about it.
func (f *fetch) metMaxAgeInRound(r route) bool {
	return r.source.custom != nil && f.roundStart().Sub(r.listing.priceTime) <= r.source.custom.MaxAge
}

func isOld(r rules.Result) bool {
	return errors.Is(r.Err, rules.ErrStale) || errors.Is(r.Err, errStaleCopy)
}
