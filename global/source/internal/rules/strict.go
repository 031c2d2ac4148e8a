package rules

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

var (
	errSourceFailed = errors.New("a required source has no price") // that source's own error says why
	errNoSource     = errors.New("order books don't list this currency; add coinbase or a custom source to the leg")
	errDisagree     = errors.New("the sources disagree")
)

// tooFewError reports that fewer sources have a price than required.
type tooFewError struct{ priced, minimum int }

func (e tooFewError) Error() string {
	if e.priced == 1 {
		return fmt.Sprintf("only 1 source has a price, and %d are required", e.minimum)
	}
	return fmt.Sprintf("only %d sources have a price, and %d are required", e.priced, e.minimum)
}

// combine applies the strict rule to the sources' results for a pair. Prices agree if they are within ppm.
func combine(rule feeds.Rule, results []Result, minimum int, ppm uint64) (price.Price, error) {
	// 1. Enough sources must have a price. Under the first rule, the primary source must be one of them.
	priced := agreementOf(results, ppm).priced
	if priced == 0 {
		return price.Price{}, errSourceFailed
	}
	if rule == feeds.First && !hasPrice(results[0]) {
		return price.Price{}, errSourceFailed
	}
	if rule == feeds.Median && minimum == 0 {
		minimum = min(2, len(results)) // a median of one would let the last remaining source set the price
	}
	if priced < minimum {
		return price.Price{}, tooFewError{priced, minimum}
	}

	// 2. The sources vote. The outcome stands, unless a wrong leg may have decided it.
	p, err := vote(rule, results, ppm)
	legMayHaveDecided := len(doubtfulLegs(results, ppm)) > 0 && isOpposedByDirect(results, p, ppm)
	if !legMayHaveDecided {
		return p, err
	}

	// 3. Repeat the vote among independent sources, so that those that share a leg can't outvote two direct sources
	// that agree. Accept the result only if two direct sources support it, because merging votes can also remove
	// the sources that rejected an outlier.
	p, _ = vote(rule, independent(rule, results, ppm), ppm)
	hasDirectSupport := countNear(filter(results, isDirect), p, ppm) >= 2
	if hasDirectSupport && !isOpposedByDirect(results, p, ppm) {
		return p, nil
	}
	return price.Price{}, cmp.Or(err, errDisagree)
}

// vote gives each result one vote. It rejects a price that rests only on one doubtful leg, if a source outside that
// leg has a price too.
func vote(rule feeds.Rule, results []Result, ppm uint64) (p price.Price, err error) {
	switch rule {
	case feeds.First:
		p, err = primaryOf(results, ppm)
	case feeds.Median:
		p, err = medianOf(results, ppm)
	default:
		err = fmt.Errorf("unknown price rule %q", rule)
	}
	if err != nil {
		return p, err
	}
	leg := legOf(firstWithPrice(results, p))
	restsOnDoubtfulLeg := slices.Contains(doubtfulLegs(results, ppm), leg) && !isConfirmed(results, p, ppm)
	isOutsider := func(s Result) bool { return hasPrice(s) && legOf(s) != leg }
	if restsOnDoubtfulLeg && slices.ContainsFunc(withObjectingBooks(results, p, ppm), isOutsider) {
		return price.Price{}, errDisagree
	}
	return p, nil
}
