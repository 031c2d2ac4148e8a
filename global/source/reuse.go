package source

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
)

// errOutdated replaces a reused result that the live ones contradict. Unlike a failed source, it has no vote.
var errOutdated error = &requestError{
	error:  errors.New("the live sources contradict a reused response, and refresh delays the next one"),
	cause:  CauseOther,
	remedy: "Lower refresh in GP_FEEDS, or use the median rule with at least two sources that have no refresh.",
}

// reusable is a custom source's result that stands in for its response until the next refresh. That is at a multiple
// of the period, whenever the request was, so that all nodes refresh together.
type reusable struct {
	result      sourceResult
	from, until time.Time
	// These are set if the whole response was unusable.
	failingSince, retryAt time.Time
}

// reuse returns a listing's kept result, if it still applies. Until it expires, the node can't see halt_if change.
// A kept price goes on aging, so max_age must cover refresh plus the age of the provider's data.
func (l *listing) reuse(s *feeds.Source, now time.Time) (_ sourceResult, ok bool) {
	r := &l.reusable
	isCurrent := !now.Before(r.from) && now.Before(r.until)
	isRetryDue := !r.retryAt.IsZero() && !now.Before(r.retryAt)
	if !isCurrent || isRetryDue {
		return sourceResult{}, false
	}
	if err := checkAge("the price's time", l.priceTime, now, s); err != nil && hasBook(r.result) {
		stale := &requestError{error: err, cause: CauseMalformed, remedy: "Raise max_age, or lower refresh."}
		return failedResult(stale), true
	}
	return r.result, true
}

// keep saves the results of a request to a custom source. Without refresh, only a halt is kept, until the round ends.
//
// A response without any price or halt is kept only for as long as the request has been failing. One bad response
// then costs a single attempt, and a lasting fault ends up at one request per refresh.
func (f *fetch) keep(s *feeds.Source, t *try) {
	now, period := f.Now(), cmp.Or(s.Refresh, f.Interval)
	from := floor(f.planned, period)
	reportsHalt := func(r sourceResult) bool { return isHalted(r) || errors.Is(r.Err, errOverlongHalt) }
	isUsable := slices.ContainsFunc(t.results, func(r sourceResult) bool { return hasBook(r) || reportsHalt(r) })
	for i, l := range t.listings {
		r := reusable{result: t.results[i], from: from, until: from.Add(period)}
		switch {
		case s.Refresh == 0 && !reportsHalt(r.result):
			r = reusable{}
		case !isUsable:
			r.failingSince = cmp.Or(l.reusable.failingSince, now)
			r.retryAt = now.Add(now.Sub(r.failingSince))
		}
		r.result.Reused = s.Refresh > 0
		if r.result.Err != nil && r.result.Reused {
			r.result.Err = fmt.Errorf("%w; last queried at %s, because of refresh", r.result.Err, input.FormatTime(now))
		}
		l.reusable = r
	}
}

// dropOutdated discards each reused price, unless most live prices agree with it or there are none. The
// market may have moved since, so a reused price may confirm the live sources, but never decide among them.
// The exception is the last check on a lone live source.
func (fd *feed) dropOutdated(results []sourceResult, ppm uint64) {
	for i, s := range results {
		if !s.Reused || !hasBook(s) {
			continue
		}
		agreeing, opposed := countLiveVotes(s, results, ppm)
		isContradicted := opposed > 0 && opposed >= agreeing
		if !isContradicted {
			continue
		}
		isCrossCheck := i > 0 // not the primary source
		hasLoneLiveSource := agreeing+opposed == 1
		isLastCheck := isCrossCheck && hasLoneLiveSource && fd.checksLoneSource(s, results, ppm)
		if !isLastCheck {
			results[i].discard(errOutdated)
		}
	}
}

// countLiveVotes counts the live results for and against a reused one. A wide book can only be against it, because
// it may be wide enough to support anything.
func countLiveVotes(reused sourceResult, results []sourceResult, ppm uint64) (agreeing, opposed int) {
	bid, ask := bookOf(reused)
	for _, other := range results {
		if other.Reused || !hasBook(other) {
			continue
		}
		if !supports(other, bid.Middle(ask), ppm) {
			opposed++
		} else if !isWide(other) {
			agreeing++
		}
	}
	return agreeing, opposed
}

// checksLoneSource reports whether a reused cross-check counts as it did when it was fresh, given that only one live
// source has a price. Under the first rule, nothing else would stop a wrong one. In primaryOf, this means:
//
//   - One reused price stops the pair if the gap is over grossFactor times ppm.
//   - Two that agree stop it if the gap is over ppm, unless the pair has a second source without refresh, even one
//     that is down.
//
// The pause lasts until the next refresh, even if the market really moved. Two working sources without refresh avoid
// it. With a min_sources of 2, the pair instead pauses whenever no reused price confirms the only live one.
func (fd *feed) checksLoneSource(reused sourceResult, results []sourceResult, ppm uint64) bool {
	if Rule(fd.Rule) == Median || fd.Minimum > 1 { // these already distrust a lone source
		return false
	}
	unmetered := 0
	for i, r := range fd.routes {
		if !r.source.isMetered() && !isUnlisted(results[i]) {
			unmetered++
		}
	}
	if unmetered == 1 { // the pair never has a live cross-check
		return true
	}
	// If the other live sources are just down, an ordinary move must not stop the price until they return.
	primary := results[0].Price
	return isGross(primary, nearestTo(primary, reused), ppm)
}

// readSecrets updates a custom source's request. A new secret may be the fix for a failure, so it ends the backoff.
func (s *source) readSecrets() {
	before := s.request
	s.request, s.requestErr = s.custom.Request()
	if reflect.DeepEqual(s.request, before) {
		return
	}
	for _, l := range s.listings {
		if !l.reusable.failingSince.IsZero() {
			l.reusable = reusable{}
		}
	}
}

// isMetered reports whether a source has a refresh. Its requests are neither abandoned nor retried within a fetch.
func (s *source) isMetered() bool { return s.custom != nil && s.custom.Refresh > 0 }

// floor rounds t down to a multiple of period since the Unix epoch, like the start of a round. A period of 0 has no
// effect.
func floor(t time.Time, period time.Duration) time.Time {
	return time.Unix(0, t.UnixNano()-t.UnixNano()%int64(max(period, 1)))
}
