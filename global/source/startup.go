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

// FetchAtStartup is Fetch for the round in which a node starts. No later round reuses its responses, although a
// source's rate limit still applies. Those of the pairs that are also in tested are fetched only to show that the node
// can get a price, so they leave no objection behind either.
//
// old lists the tested pairs that have no price only because a well-formed response is older than max_age.
func (m *Market) FetchAtStartup(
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
	f := m.fetchFeeds(ctx, wanted, needed)
	m.startupRound = floor(f.planned, m.Interval)
	return f.oldPairs(onlyTested), f.report(found)
}

// forgetStartup discards the responses of the startup round once it has ended. Nodes restart at different times, so
// they would otherwise reuse different prices until the next refresh.
func (m *Market) forgetStartup() {
	if m.startupRound.IsZero() || m.startupRound.Equal(floor(m.Now(), m.Interval)) {
		return
	}
	m.startupRound = time.Time{}
	for _, s := range m.sources {
		for _, l := range s.listings {
			l.reusable = reusable{}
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
		results: map[*listing]rules.Result{},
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

func isOld(r rules.Result) bool {
	return errors.Is(r.Err, rules.ErrStale) || errors.Is(r.Err, errStaleCopy)
}
