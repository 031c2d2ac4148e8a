package source

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

// FetchAndTest is like Fetch, but only tests those of the pairs that are also in tested. A test shows whether the node
// can get a price, and leaves no response or objection behind for a later Fetch. A source's rate limit still applies
// to both.
//
// old lists the tested pairs that have no price only because a well-formed response is older than max_age.
func (m *Market) FetchAndTest(
	ctx context.Context, pairs, tested []price.Pair, found func(price.Quote),
) (old []price.Pair, _ error) {
	wanted := m.feedsOf(pairs)
	var needed, onlyTested []*feed
	for _, fd := range wanted {
		if slices.Contains(tested, fd.Pair) {
			onlyTested = append(onlyTested, fd)
		} else {
			needed = append(needed, fd)
		}
	}
	beginTest(onlyTested)
	f := m.fetchFeeds(ctx, wanted, needed)
	return f.oldPairs(onlyTested), f.report(found)
}

// beginTest marks the listings whose responses only another test may reuse. That keeps a test that fails from
// polling a metered source.
func beginTest(tested []*feed) {
	for _, fd := range tested {
		for r := range fd.allRoutes {
			if hasNoResponse := r.listing.reusable.until.IsZero(); hasNoResponse {
				r.listing.isOnlyTested = true
			}
		}
	}
}

// endTest discards what tests have kept for the listings that a round needs. Nodes restart at different times, so
// they would otherwise reuse different prices until the next refresh.
func endTest(needed []*feed) {
	for _, fd := range needed {
		for r := range fd.allRoutes {
			if r.listing.isOnlyTested {
				r.listing.isOnlyTested, r.listing.reusable = false, reusable{}
			}
		}
	}
}

// readAtAnyAge notes what an old response would give a listing if there were no max_age.
func (l *listing) readAtAnyAge(s *feeds.Source, root any, now time.Time) {
	lenient := *s
	lenient.MaxAge = math.MaxInt64
	l.atAnyAge, _ = readPrice(&lenient, document{root, &l.ticker}, now, now)
}

// oldPairs returns the pairs that have neither a price nor a halt, but get a price if their old responses count.
func (f *fetch) oldPairs(tested []*feed) (old []price.Pair) {
	// The market may have moved since an old price, so only a gap of more than 100% counts as a disagreement.
	lenient := &fetch{
		Market:  &Market{Config: Config{Now: f.Now, MaxDeviation: 1_000_000}},
		results: map[*listing]sourceResult{},
	}
	for l, result := range f.results {
		if isOld(result) {
			result = l.atAnyAge
		}
		lenient.results[l] = result
	}
	hasOldResult := func(r route) bool { return isOld(f.results[r.listing]) }
	for _, fd := range tested {
		q := f.quote(fd)
		isMissing := q.Price.IsZero() && !errors.Is(q.Err, price.ErrHalted)
		if isMissing && slices.ContainsFunc(slices.Collect(fd.allRoutes), hasOldResult) && !lenient.quote(fd).Price.IsZero() {
			old = append(old, fd.Pair)
		}
	}
	return old
}

func isOld(r sourceResult) bool { return errors.Is(r.Err, errStale) || errors.Is(r.Err, errStaleCopy) }
