// Package agreement decides which members agreed on a pair's price in an attempt. It may use consensus and the roster,
// but has no state, does no I/O and reads no clock.
//
// The consensus engine only needs to know whether a quorum agrees. An operator also needs to know who didn't, and why.
// Checks, metrics, the API, commands and the status page all show the same [Verdict], so they can't contradict each
// other. The package has no effect on what a node signs.
//
// For example, take four members, a quorum of 3, and prices that must be within 1% of the median:
//
//	Prices           Median  Stances
//	100 100 100 105  100     The first three agree, and the fourth is an Outlier.
//	100 100 100  -   100     The fourth is Pending while its observation may still arrive, and Absent afterward.
//	100 100  95  95  none    All four are Disputed. Neither side has a majority, so neither is blamed.
//	100 100  -  105  100     Once the third is Absent, the fourth is an Outlier, although there is no quorum.
//
// This file defines the verdict, judge.go derives it from what a node has seen, and describe.go puts it into words.
package agreement

import (
	"slices"
	"sort"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Stance is a member's part in a verdict.
type Stance uint8

// The possible values of Stance.
const (
	NotAsked  Stance = iota // it was not one of the attempt's observers, or the pair is halted
	Pending                 // its observation may still arrive
	Absent                  // its observation didn't arrive
	NoPrice                 // its observation in the round's first attempt has no price for the pair
	Disputed                // no price has a majority, so nobody can tell whether this one is right
	Outlier                 // its price is too far from the median to support it
	Tolerated               // its price is more than GP_MAXDEVIATION from the median, but GP_QUORUMTOLERANCE lets it agree
	Agrees
)

// Vote is what one member observed.
type Vote struct {
	Price  price.Price // zero if there is none
	Member signing.Address
	Stance Stance
}

// IsMissing reports whether the member should have sent a price, but didn't.
func (v Vote) IsMissing() bool { return v.Stance == Absent || v.Stance == NoPrice }

// IsOutlier reports whether the price is more than GP_MAXDEVIATION from the median, even if it supports the median.
func (v Vote) IsOutlier() bool { return v.Stance == Outlier || v.Stance == Tolerated }

// Verdict is the outcome of one attempt for one pair. It is immutable. Use Empty instead of the zero value.
type Verdict struct {
	*poll
	index int // the pair's position in the poll

	Pair price.Pair
	// Median is the signed price, or else the median if a quorum or a majority agrees on it. Otherwise it is zero.
	Median    price.Price
	Limit     uint64             // how far the median may be from a price that agrees with it, in ppm
	Agreeing  int                // prices that agree with Median, or else the size of the largest group
	Priced    int                // votes that have a price
	Signers   []consensus.Signed // of the pair's best supported report, unless Signed
	Quiet     *consensus.Quiet   // set if the price was not due (GP_DEVIATIONTHRESHOLD)
	Signed    bool               // the attempt has a certificate for the pair
	Halted    bool               // this node's sources report a halt, and no quorum has settled the pair
	Final     bool               // no further message can change the verdict
	isSplit   bool               // there is no median, and the prices form several groups
	tolerated uint8              // how many of the agreeing votes are Tolerated
}

// poll holds an attempt's votes on a list of pairs. All of the attempt's verdicts share it, to save memory: a node
// keeps 17 rounds of verdicts for each pair.
type poll struct {
	consensus.Attempt
	Quorum int
	Open   bool // anyone may observe, so only those who did have a vote

	voters []voter // sorted by member
}

// voter holds one member's votes. Its slices are parallel to the poll's pairs.
type voter struct {
	member  signing.Address
	prices  []price.Price // may be shared with the observation
	stances []Stance
}

// Empty returns a verdict without votes, to stand in for one that isn't known.
func Empty() *Verdict { return &Verdict{poll: &poll{}} }

// Find returns a pair's verdict from a list that is sorted by pair, or nil.
func Find(verdicts []Verdict, pair price.Pair) *Verdict {
	i := sort.Search(len(verdicts), func(i int) bool { return verdicts[i].Pair >= pair })
	if i == len(verdicts) || verdicts[i].Pair != pair {
		return nil
	}
	return &verdicts[i]
}

// Settled reports whether the pair needs nothing more: a quorum signed the price or agreed that none was due, or it
// is halted.
func (v *Verdict) Settled() bool {
	return v.Signed || v.Halted || v.Quiet != nil && v.Agreeing >= v.Quorum
}

// IsUnanimous reports whether every member has a price, and none is an outlier.
func (v *Verdict) IsUnanimous() bool { return v.Agreeing == v.Voters() && !v.IsLoose() }

// IsLoose reports whether some of the agreeing votes are Tolerated.
func (v *Verdict) IsLoose() bool { return v.tolerated > 0 }

// IsContested reports whether the median owes its majority to GP_QUORUMTOLERANCE, so that the outliers may be right.
// That is the case if at most half of the prices are within GP_MAXDEVIATION of it.
func (v *Verdict) IsContested() bool {
	return v.IsLoose() && 2*(v.Agreeing-int(v.tolerated)) <= v.Priced
}

// Voters returns the number of votes.
func (v *Verdict) Voters() int { return len(v.voters) }

// Votes returns the votes, sorted by member.
func (v *Verdict) Votes() []Vote {
	votes := make([]Vote, len(v.voters))
	for i := range votes {
		votes[i] = v.vote(i)
	}
	return votes
}

// Prices returns the observed prices, lowest first.
func (v *Verdict) Prices() []price.Price {
	prices := v.appendPrices(make([]price.Price, 0, v.Priced))
	slices.SortFunc(prices, price.Price.Compare)
	return prices
}

func (v *Verdict) vote(i int) Vote {
	of := &v.voters[i]
	return Vote{Price: of.prices[v.index], Member: of.member, Stance: of.stances[v.index]}
}

// HasSameStances reports whether each member has the same stance as in another verdict of the attempt.
func (v *Verdict) HasSameStances(other *Verdict) bool {
	return slices.EqualFunc(v.voters, other.voters, func(a, b voter) bool {
		return a.stances[v.index] == b.stances[other.index]
	})
}

// Of returns a member's vote.
func (v *Verdict) Of(member signing.Address) Vote {
	for i := range v.voters { // with so few voters, this is faster than a binary search
		if v.voters[i].member == member {
			return v.vote(i)
		}
	}
	if v.Open && !v.Final {
		return Vote{Member: member, Stance: Pending}
	}
	return Vote{Member: member, Stance: NotAsked}
}

// Deviation returns a vote's price minus the median, in ppm of the median, or nil if either is missing.
func (v *Verdict) Deviation(vote Vote) *int64 {
	if v.Median.IsZero() || vote.Price.IsZero() {
		return nil
	}
	return new(Deviation(vote.Price, v.Median))
}

// Deviation returns p minus median, in ppm of the median. It is 0 if there is no median.
func Deviation(p, median price.Price) int64 { return median.Parts(median, p) - median.Parts(p, median) }

// IsTie reports whether the prices are split without a majority, and no further observation can change that.
func (v *Verdict) IsTie() bool { return v.Final && v.isSplit }

// groups returns the disputed votes in groups of similar prices, lowest first. A group has the prices that would agree
// with its lowest one.
func (v *Verdict) groups() (groups [][]Vote) {
	var disputed []Vote
	for i := range v.voters {
		if vote := v.vote(i); vote.Stance == Disputed {
			disputed = append(disputed, vote)
		}
	}
	slices.SortStableFunc(disputed, func(a, b Vote) int { return a.Price.Compare(b.Price) })
	for start, end := 0, 0; start < len(disputed); start = end {
		for end < len(disputed) && disputed[start].Price.Within(disputed[end].Price, v.Limit) {
			end++
		}
		groups = append(groups, disputed[start:end])
	}
	return groups
}

// appendPrices appends the observed prices, in the order of the members.
func (v *Verdict) appendPrices(prices []price.Price) []price.Price {
	for i := range v.voters {
		if observed := v.voters[i].prices[v.index]; !observed.IsZero() {
			prices = append(prices, observed)
		}
	}
	return prices
}
