package margin

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// attempt is a finished attempt, with each observer's prices compared to the medians.
type attempt struct {
	consensus.AttemptState
	hasQuorum bool                       // a quorum agreed on at least one pair
	results   map[signing.Address]result // for every member that should have observed
	// pairs holds one of the agreed pairs for each distinct set of agreeing members, or the first pair if none
	// was agreed. Pairs with the same set have the same margin.
	pairs []price.Pair
}

// round is what remains of a round's attempt once a later one has replaced it.
type round struct {
	number  consensus.Round
	results map[signing.Address]result
}

// result is one member's contribution to the pairs on which a quorum agreed.
type result struct {
	pair      price.Pair // its pair that is furthest from the median; empty if it observed none
	deviation int64      // of that pair, in ppm; negative if below the median
	isOutlier bool       // it exceeded GP_MAXDEVIATION for some pair
	missing   price.Pair // a pair that it has no price for, if any
}

func judge(policy *consensus.Policy, state consensus.AttemptState) *attempt {
	a := &attempt{AttemptState: state, results: map[signing.Address]result{}}
	quorum := policy.In(a.Round).Quorum
	results := make([]result, len(a.Observations))
	seen := map[uint64]bool{}                            // bit sets over a.Observations, of which there are at most 31
	observed := make([]price.Price, len(a.Observations)) // zero where an observation has no price
	for position, pair := range policy.Pairs {
		for i, o := range a.Observations {
			if position < len(o.Pairs) && o.Pairs[position] == pair { // saves a search, since most have all pairs
				observed[i] = o.Prices[position]
			} else {
				observed[i], _ = o.Price(pair)
			}
		}
		median := price.LowerMedian(slices.DeleteFunc(slices.Clone(observed), price.Price.IsZero))
		var agreeing uint64
		count := 0
		for i, p := range observed {
			if median.Within(p, policy.MaxDeviation) {
				agreeing |= 1 << i
				count++
			}
		}
		if count < quorum {
			continue
		}
		if !seen[agreeing] {
			seen[agreeing] = true
			a.pairs = append(a.pairs, pair)
		}
		for i, p := range observed {
			results[i].add(pair, p, median, agreeing&(1<<i) != 0)
		}
	}
	a.hasQuorum = len(a.pairs) > 0
	if !a.hasQuorum {
		a.pairs = policy.Pairs[:1]
	}
	for _, member := range policy.Observers(a.Attempt) {
		a.results[member] = result{missing: a.pairs[0]}
	}
	for i, o := range a.Observations {
		a.results[o.Observer] = results[i]
	}
	return a
}

func (r *result) add(pair price.Pair, observed, median price.Price, agrees bool) {
	if observed.IsZero() {
		r.missing = pair
		return
	}
	r.isOutlier = r.isOutlier || !agrees
	if d := deviation(median, observed); r.pair == "" || max(d, -d) > max(r.deviation, -r.deviation) {
		r.pair, r.deviation = pair, d
	}
}

// deviation returns observed minus median, in ppm of the median.
func deviation(median, observed price.Price) int64 {
	return median.Parts(median, observed) - median.Parts(observed, median)
}

// prices returns the observed prices of a pair.
func (a *attempt) prices(pair price.Pair) []price.Price {
	prices := make([]price.Price, 0, len(a.Observations))
	for _, o := range a.Observations {
		if p, has := o.Price(pair); has {
			prices = append(prices, p)
		}
	}
	return prices
}

// expects reports whether a member was one of the attempt's observers.
func (a *attempt) expects(member signing.Address) bool {
	_, expected := a.results[member]
	return expected
}

// priceFault describes why a member didn't support a pair's median, or returns "".
func (a *attempt) priceFault(member signing.Address, pair price.Pair, median price.Price, limit uint64) string {
	i := slices.IndexFunc(a.Observations, func(o *consensus.Observation) bool { return o.Observer == member })
	if i < 0 {
		if !a.expects(member) { // it has joined since
			return ""
		}
		return "sent no observation"
	}
	switch observed, has := a.Observations[i].Price(pair); {
	case !has:
		return "has no price for it"
	case !median.Within(observed, limit):
		return "is " + describeDeviation(deviation(median, observed))
	}
	return ""
}

// signatureFault returns a description if a member's signature is missing from the best supported report.
func (a *attempt) signatureFault(member signing.Address, pair price.Pair) string {
	var most []consensus.Signed
	for _, p := range a.Proposals {
		if p.Answer(pair) != nil && len(p.Signed) > len(most) {
			most = p.Signed
		}
	}
	if slices.ContainsFunc(most, func(s consensus.Signed) bool { return s.Signer == member }) {
		return ""
	}
	return "sent no signature"
}

// describeDeviation formats a deviation in ppm, as in "3.00% above the median".
func describeDeviation(ppm int64) string {
	if ppm < 0 {
		return global.Percent(-ppm, 2) + " below the median"
	}
	return global.Percent(ppm, 2) + " above the median"
}
