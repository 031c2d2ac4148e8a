package health

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// Source summarizes the latest response for each pair.
type Source struct {
	Fetched time.Time    // when the fetch finished; zero before the first one
	Prices  int          // number of pairs with a price
	Missing []price.Pair // pairs without a price, except for halted and old ones
	Old     []price.Pair // signed pairs whose response at startup was well-formed, but older than max_age
	// Err explains why the first missing pair has no price. It is nil if the source doesn't list the pair.
	// Until the first fetch finishes, it is the latest request error.
	Err      error
	Recorded bool // the source replays recorded prices
}

// SourceOf summarizes a fetch of pairs that returned quotes and err. If the first missing pair has a quote,
// its per-source responses replace err, because they are more specific.
func SourceOf(
	policy *consensus.Policy, now time.Time, pairs []price.Pair, quotes []price.Quote, err error,
) Source {
	source := Source{Fetched: now, Missing: fetch.Missing(pairs, quotes), Err: err}
	for i := range quotes {
		q := &quotes[i]
		source.Recorded = source.Recorded || q.Recorded
		switch {
		case !q.Price.IsZero():
			source.Prices++
		case len(source.Missing) == 0 || q.Pair != source.Missing[0]:
		case q.Average != nil:
			source.Err = newAverageError(q, quotes, policy.MaxDeviation)
		case len(q.Sources) > 0:
			source.Err = newQuoteError(q, quotes, policy.MaxDeviation)
		}
	}
	return source
}

// quoteError lists each source's response for a pair that got no price.
type quoteError struct {
	responses string
	remedy    string // for each cause that the responses point to
}

func (e *quoteError) Error() string { return e.responses }

// remediable is an error from a fetch that may know its own remedy.
type remediable interface {
	error
	Remedy() string
}

// newQuoteError explains why q, one of the quotes of a fetch, has no price.
func newQuoteError(q *price.Quote, quotes []price.Quote, maxDeviation uint64) error {
	responses := sources.Describe(*q, maxDeviation)
	var failed, remedies []string
	var noLeg price.Pair
	var skipped, unlisted bool
	for _, source := range q.Sources {
		if errors.Is(source.Err, price.ErrNotAsked) && !errors.Is(source.Err, price.ErrHalted) {
			source.Err = cmp.Or(outageOf(source.Source, quotes), source.Err) // fewer pairs won't help a source that is down
		}
		if errors.Is(source.Err, price.ErrNoSuchPair) { // it may have advice of its own as well
			unlisted = true
		}
		advice, hasAdvice := errors.AsType[remediable](source.Err)
		switch {
		case !source.Price.IsZero(), errors.Is(source.Err, price.ErrHalted):
		case hasAdvice && advice.Remedy() != "":
			if !slices.Contains(remedies, advice.Remedy()) {
				remedies = append(remedies, advice.Remedy())
			}
		case errors.Is(source.Err, price.ErrNoSuchPair):
		case errors.Is(source.Err, price.ErrNotAsked):
			skipped = true
		case source.Conversion != nil && !source.Conversion.Price.IsZero():
			noLeg = source.Conversion.Leg.Pair
		default:
			failed = append(failed, source.Source)
		}
	}
	if len(failed) > 0 {
		remedies = append(remedies,
			checkAccess(Named(failed, ", ")))
	}
	if unlisted {
		remedies = append(remedies, unlistedRemedy(q.Pair))
	}
	if noLeg != "" {
		remedies = append(remedies, fmt.Sprintf("Check the direct sources for %s, which the conversion needs.", noLeg))
	}
	if skipped {
		remedies = append(remedies, "Reduce GP_PAIRS, or use sources that return many pairs in one request.")
	}
	disagree := slices.ContainsFunc(responses.Answers, func(a sources.SourceAnswer) bool { return a.Far })
	if disagree && slices.ContainsFunc(q.Sources, func(s price.SourcePrice) bool { return s.Reused && s.Err == nil }) {
		remedies = append(remedies, "The sources disagree, and a response is being reused. If the market has moved, "+
			"the price resumes at the next refresh. To avoid such pauses, give the pair two working sources without refresh.")
	} else if disagree {
		remedies = append(remedies, "The sources disagree. To keep pricing in a volatile market, use GP_PRICERULE=median "+
			"with at least three sources, and set GP_MEDIANTOLERANCE (such as 45%) or raise it. A pair's tolerance in "+
			"GP_FEEDS overrides that. If one source is wrong, remove it from GP_SOURCES or GP_FEEDS.")
	}
	if len(remedies) == 0 && q.Err != nil {
		remedies = append(remedies, "If the sources are right, adjust the pair's min and max in GP_FEEDS. "+
			"For a custom source, check exponent and invert first.")
	}
	return &quoteError{responses: responses.Join(", "), remedy: strings.Join(remedies, " ")}
}

// newAverageError is like newQuoteError, for an average. It includes the cause if the base has no price either.
func newAverageError(q *price.Quote, quotes []price.Quote, maxDeviation uint64) error {
	for i := range quotes {
		if base := &quotes[i]; base.Pair == q.Average.Of && base.Price.IsZero() && len(base.Sources) > 0 {
			return fmt.Errorf("%w: %w", q.Err, newQuoteError(base, quotes, maxDeviation))
		}
	}
	return &quoteError{
		responses: q.Err.Error(),
		remedy:    fmt.Sprintf("If this persists, check %s, the database, and the average's min and max in GP_FEEDS.", q.Average.Of),
	}
}

// outageOf returns one of a source's errors if every request that it got in a fetch failed, and otherwise nil.
func outageOf(name string, quotes []price.Quote) (failure error) {
	for i := range quotes {
		for _, source := range quotes[i].Sources {
			if source.Source != name || errors.Is(source.Err, price.ErrNotAsked) {
				continue
			}
			lacksOnlyLeg := source.Conversion != nil && !source.Conversion.Price.IsZero()
			isExcused := errors.Is(source.Err, price.ErrHalted) || errors.Is(source.Err, price.ErrNoSuchPair)
			if !source.Price.IsZero() || lacksOnlyLeg || isExcused {
				return nil
			}
			failure = source.Err
		}
	}
	return failure
}

func checkAccess(sources string) string {
	return fmt.Sprintf("Check this machine's access to %s, and its settings in GP_SOURCES, GP_FEEDS or GP_PRICEURL.", sources)
}

func unlistedRemedy(pair price.Pair) string {
	return fmt.Sprintf("Choose sources that list %s in GP_SOURCES or GP_FEEDS, or remove the pair from GP_PAIRS.", pair)
}
