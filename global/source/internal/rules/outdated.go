package rules

import "github.com/gossip-price/gossip-price/global/internal/feeds"

// errOutdated replaces a reused result that the live ones contradict. Unlike a failed source, it has no vote.
var errOutdated error = &discardedError{
	reason: "the live sources contradict a reused response, and refresh delays the next one",
	remedy: "Lower refresh in GP_FEEDS, or use the median rule with at least two sources that have no refresh.",
}

// dropOutdated discards each reused price, unless most live prices agree with it or there are none. The
// market may have moved since, so a reused price may confirm the live sources, but never decide among them.
// The exception is the last check on a lone live source.
func (pr *Pricer) dropOutdated(inputs []Input, results []Result, ppm uint64) {
	for i, s := range results {
		if !s.Reused || !HasPriceOrBook(s) {
			continue
		}
		agreeing, opposed := countLiveVotes(s, results, ppm)
		isContradicted := opposed > 0 && opposed >= agreeing
		if !isContradicted {
			continue
		}
		isCrossCheck := i > 0 // not the primary source
		hasLoneLiveSource := agreeing+opposed == 1
		isLastCheck := isCrossCheck && hasLoneLiveSource && pr.checksLoneSource(s, inputs, results, ppm)
		if !isLastCheck {
			results[i].discard(errOutdated)
		}
	}
}

// countLiveVotes counts the live results for and against a reused one. A wide book can only be against it, because
// it may be wide enough to support anything.
func countLiveVotes(reused Result, results []Result, ppm uint64) (agreeing, opposed int) {
	bid, ask := bidAndAsk(reused)
	for _, other := range results {
		if other.Reused || !HasPriceOrBook(other) {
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
func (pr *Pricer) checksLoneSource(reused Result, inputs []Input, results []Result, ppm uint64) bool {
	if pr.Rule == feeds.Median || pr.Minimum > 1 { // these already distrust a lone source
		return false
	}
	unmetered := 0
	for i := range inputs {
		if !inputs[i].Metered && !isAbsent(results[i]) {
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
