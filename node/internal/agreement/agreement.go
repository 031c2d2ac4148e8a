// Package agreement decides which members agreed on a pair in an attempt. Checks, metrics, the API, commands and
// the status page all format its Verdict, so they can't contradict each other. It has no state and no clock.
package agreement

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// Stance is a member's part in a verdict.
type Stance uint8

// The possible values of Stance.
const (
	NotAsked Stance = iota // it was not one of the attempt's observers, or the pair is halted
	Pending                // its observation may still arrive
	Absent                 // its observation didn't arrive
	NoPrice                // its observation has no price for the pair
	Disputed               // no price has a majority, so nobody can tell whether this one is right
	Outlier                // its price is more than GP_MAXDEVIATION from the median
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

// Verdict is the outcome of one attempt for one pair. It is immutable.
type Verdict struct {
	consensus.Attempt
	Pair  price.Pair
	Votes []Vote // sorted by member
	// Median is the signed price, or else the median if a quorum or a majority agrees on it. Otherwise it is zero.
	Median   price.Price
	Agreeing int // prices that agree with Median, or else the size of the largest group
	Priced   int // votes that have a price
	Quorum   int
	Groups   [][]Vote           // if there is no median: the votes with similar prices, lowest first
	Signers  []consensus.Signed // of the pair's best supported report, unless Signed
	Quiet    *consensus.Quiet   // set if the price was not due (GP_DEVIATIONTHRESHOLD)
	Signed   bool               // the attempt has a certificate for the pair
	Halted   bool               // this node's sources report a halt, and no quorum has settled the pair
	Final    bool               // no further message can change the verdict
	Open     bool               // anyone may observe, so Votes lists only those who did
}

// Evidence is what a node knows about an attempt.
type Evidence struct {
	consensus.AttemptState
	Certificates []*consensus.Certificate
	Halted       []price.Pair // sorted; those for which this node's sources report a halt in this round
	Running      bool         // observations are still expected
	Complete     bool         // the node listened for as long as observations were accepted
}

// Judge returns the verdict for each of the pairs, which must be sorted.
func Judge(policy *consensus.Policy, e *Evidence, pairs []price.Pair) []Verdict {
	members := slices.Clone(policy.Observers(e.Attempt))
	for _, o := range e.Observations {
		members = append(members, o.Observer)
	}
	slices.SortFunc(members, signing.Address.Compare)
	members = slices.Compact(members)

	observations := make([]*consensus.Observation, len(members))
	for _, o := range e.Observations {
		i, _ := slices.BinarySearchFunc(members, o.Observer, signing.Address.Compare)
		observations[i] = o
	}
	hasAll := !policy.Open() && len(e.Observations) == len(members)
	quorum := policy.In(e.Round).Quorum

	verdicts := make([]Verdict, len(pairs))
	votes := make([]Vote, len(pairs)*len(members))
	next := make([]int, len(members)) // for each observation, an index into its pairs
	nextSigned := make([]int, len(e.Certificates))
	nextHalted := 0
	for k, pair := range pairs {
		v := &verdicts[k]
		*v = Verdict{Attempt: e.Attempt, Pair: pair, Quorum: quorum, Open: policy.Open(), Votes: votes[k*len(members):][:len(members)]}
		for i, o := range observations {
			v.Votes[i] = e.vote(members[i], o, &next[i], pair)
		}
		e.addOutcome(v, nextSigned)
		v.decide(policy.MaxDeviation, e.Running && !hasAll)
		if seek(e.Halted, &nextHalted, pair) && !v.Settled() {
			v.halt()
		}
		v.Final = e.Complete || hasAll && (v.Signed || v.Agreeing < quorum)
	}
	return verdicts
}

// vote reads a member's price from its observation o, which may be nil. next is its position for seek.
func (e *Evidence) vote(member signing.Address, o *consensus.Observation, next *int, pair price.Pair) Vote {
	switch {
	case o == nil && e.Complete:
		return Vote{Member: member, Stance: Absent}
	case o == nil:
		return Vote{Member: member, Stance: Pending}
	}
	if seek(o.Pairs, next, pair) {
		return Vote{Member: member, Stance: Disputed, Price: o.Prices[*next-1]} // until decide finds a median
	}
	return Vote{Member: member, Stance: NoPrice}
}

// seek reports whether a sorted list has the pair, and advances next past it. Looking up pairs in order this way
// is several times faster than searching for each.
func seek(list []price.Pair, next *int, pair price.Pair) bool {
	for ; *next < len(list); *next++ {
		if list[*next] == pair {
			*next++
			return true
		} else if list[*next] > pair {
			break
		}
	}
	return false
}

// addOutcome records whether the pair was signed or needed no price, and otherwise who tried to sign it.
func (e *Evidence) addOutcome(v *Verdict, next []int) {
	for i, c := range e.Certificates {
		if v.Signed = seek(c.Pairs, &next[i], v.Pair); v.Signed {
			answer := &c.Answers[next[i]-1]
			if len(c.Pairs) < len(c.Answers) { // an earlier certificate covered some of the report's pairs
				answer = c.Answer(v.Pair)
			}
			v.Median = answer.Price
			return
		}
	}
	byPair := func(q consensus.Quiet, pair price.Pair) int { return cmp.Compare(q.Pair, pair) }
	if i, found := slices.BinarySearchFunc(e.Quiet, v.Pair, byPair); found {
		v.Quiet = &e.Quiet[i]
	}
	for _, p := range e.Proposals {
		if len(p.Signed) > len(v.Signers) && p.Answer(v.Pair) != nil {
			v.Signers = p.Signed
		}
	}
}

// decide compares the prices. limit is GP_MAXDEVIATION in ppm, and mayChange is set if more prices are expected.
func (v *Verdict) decide(limit uint64, mayChange bool) {
	if !v.Signed {
		v.Median = median(v.Votes)
	}
	for i := range v.Votes {
		vote := &v.Votes[i]
		if vote.Price.IsZero() {
			continue
		}
		v.Priced++
		vote.Stance = Outlier
		if v.Median.Within(vote.Price, limit) {
			vote.Stance = Agrees
			v.Agreeing++
		}
	}
	// Without a quorum, more than half of all members must agree on the median. Counting only the prices that
	// arrived would let a few faulty members make an honest one an outlier. Exactly half is enough if some member
	// has no price and none is still expected, as with two that agree, one outlier and one offline.
	hasMajority := 2*v.Agreeing > len(v.Votes) || 2*v.Agreeing == len(v.Votes) && v.Priced < len(v.Votes) && !mayChange
	if !v.Signed && v.Agreeing < v.Quorum && !hasMajority {
		v.dispute(limit)
	}
}

// median returns the lower median of the votes that have a price.
func median(votes []Vote) price.Price {
	prices := make([]price.Price, 0, consensus.MaxSigners)
	for _, vote := range votes {
		if !vote.Price.IsZero() {
			prices = append(prices, vote.Price)
		}
	}
	return price.LowerMedian(prices)
}

// dispute withdraws the median, and groups the prices instead.
func (v *Verdict) dispute(limit uint64) {
	var priced []Vote
	for i := range v.Votes {
		if vote := &v.Votes[i]; !vote.Price.IsZero() {
			vote.Stance = Disputed
			priced = append(priced, *vote)
		}
	}
	slices.SortStableFunc(priced, func(a, b Vote) int { return a.Price.Compare(b.Price) })
	v.Median = price.Price{}
	for start, end := 0, 0; start < len(priced); start = end {
		for end < len(priced) && priced[start].Price.Within(priced[end].Price, limit) {
			end++
		}
		v.Groups = append(v.Groups, priced[start:end])
		v.Agreeing = max(v.Agreeing, min(end-start, v.Quorum-1)) // only the median can get a quorum (rule 4.5)
	}
}

// halt marks the pair as halted. Nobody is expected to have a price then.
func (v *Verdict) halt() {
	v.Halted = true
	for i := range v.Votes {
		if v.Votes[i].Price.IsZero() {
			v.Votes[i].Stance = NotAsked
		}
	}
}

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

// Of returns a member's vote.
func (v *Verdict) Of(member signing.Address) Vote {
	for i := range v.Votes { // with so few votes, this is faster than a binary search
		if v.Votes[i].Member == member {
			return v.Votes[i]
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

// Fault describes why a vote doesn't support the median, as in "is 3.00% above the median". It returns "" for a
// disputed vote, and if nothing is known against the member.
func (v *Verdict) Fault(vote Vote) string {
	switch {
	case vote.Stance == Absent:
		return "sent no observation"
	case vote.Stance == NoPrice:
		return "has no price for it"
	case vote.Stance != Outlier:
		return ""
	case vote.Price.Compare(v.Median) < 0:
		return "is " + global.Percent(-*v.Deviation(vote), 2) + " below the median"
	}
	return "is " + global.Percent(*v.Deviation(vote), 2) + " above the median"
}

// IsTie reports whether the prices are split without a majority, and no further observation can change that.
func (v *Verdict) IsTie() bool { return v.Final && len(v.Groups) > 1 }

// DescribeTie names the groups, as in "no majority: 2850 from a and b versus 3000 from c and d".
func (v *Verdict) DescribeTie(names roster.Names) string {
	var groups []string
	for _, group := range v.Groups {
		var labels []string
		for _, vote := range group {
			labels = append(labels, names.Label(vote.Member))
		}
		slices.Sort(labels)
		groups = append(groups, group[0].Price.String()+" from "+strings.Join(labels, " and "))
	}
	return "no majority: " + strings.Join(groups, " versus ")
}
