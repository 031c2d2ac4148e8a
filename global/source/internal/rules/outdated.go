package rules

// errOutdated replaces a reused result that the live ones contradict. Unlike a failed source, it has no vote.
var errOutdated error = &discardedError{
	reason: "the live sources contradict a reused response, and refresh delays the next one",
	remedy: "Lower refresh in GP_FEEDS, or give the pair at least two sources that have no refresh.",
}

// dropOutdated discards each reused price, unless most live prices agree with it or there are none. The
// market may have moved since, so a reused price may confirm the live sources, but never decide among them.
func dropOutdated(results []Result, ppm uint64) {
	for i, s := range results {
		if !s.Reused || !HasPriceOrBook(s) {
			continue
		}
		agreeing, opposed := countLiveVotes(s, results, ppm)
		if opposed > 0 && opposed >= agreeing {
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
