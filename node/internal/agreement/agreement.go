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

// Verdict is the outcome of one attempt for one pair. It is immutable. A node keeps 17 rounds of verdicts for up
// to 1,000 pairs, so whatever the pairs have in common is in the poll. The zero value has none, and is unusable.
type Verdict struct {
	*poll
	index int // the pair's position in the poll

	Pair price.Pair
	// Median is the signed price, or else the median if a quorum or a majority agrees on it. Otherwise it is zero.
	Median    price.Price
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

// poll holds an attempt's votes on a list of pairs.
type poll struct {
	consensus.Attempt
	Quorum int
	Open   bool   // anyone may observe, so only those who did have a vote
	Limit  uint64 // how far the median may be from a price that agrees with it, in ppm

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

// Evidence is what a node knows about an attempt.
type Evidence struct {
	consensus.AttemptState
	Certificates []*consensus.Certificate
	Halted       []price.Pair // sorted; those for which this node's sources report a halt in this round
	Running      bool         // observations are still expected
	Complete     bool         // the node listened for as long as observations were accepted
	// Initial holds, for a retry, the observations of the round's first attempt. Only they show that a member has no
	// price. In a retry, such a member sends nothing, unless it happens to be retrying another pair too.
	Initial []*consensus.Observation
	// FirstRound is set in the node's first round. A silent member isn't absent then if the pair may have been settled
	// before one of the two had started: if it is signed, or if the member may have found it not due.
	FirstRound bool
}

// Judge returns the verdict for each of the pairs, which must be sorted.
func Judge(policy *consensus.Policy, e *Evidence, pairs []price.Pair) []Verdict {
	p := &poll{Attempt: e.Attempt, Quorum: policy.In(e.Round).Quorum, Open: policy.Open(), Limit: policy.AgreementLimit()}
	members := slices.Clone(policy.Observers(e.Attempt))
	for _, o := range e.Observations {
		members = append(members, o.Observer)
	}
	slices.SortFunc(members, signing.Address.Compare)
	for _, member := range slices.Compact(members) {
		p.voters = append(p.voters, e.voter(member, pairs))
	}

	verdicts := make([]Verdict, len(pairs))
	nextSigned := make([]int, len(e.Certificates))
	nextHalted := 0
	for k, pair := range pairs {
		v := &verdicts[k]
		v.poll, v.index, v.Pair = p, k, pair
		e.addOutcome(v, nextSigned)
		isEarly := e.FirstRound && (v.Signed || policy.DeviationThreshold > 0)
		isComplete := e.Complete && !isEarly
		hasAll := !p.Open && v.hasAllVotes()
		v.decide((e.Running || isEarly) && !hasAll)
		if p.Limit > policy.MaxDeviation {
			v.markTolerated(policy.MaxDeviation)
		}
		if isComplete {
			v.markAbsent()
		}
		if !v.Signed && v.Priced > 0 { // under overload, nobody observes most pairs
			v.Signers = e.bestSigners(pair)
		}
		if seek(e.Halted, &nextHalted, pair) && !v.Settled() {
			v.halt()
		}
		v.Final = isComplete || hasAll && (v.Signed || v.Agreeing < p.Quorum)
	}
	return verdicts
}

// voter returns a member's votes. Each starts with the stance for a missing price, until decide finds a price.
func (e *Evidence) voter(member signing.Address, pairs []price.Pair) voter {
	o := cmp.Or(observationBy(member, e.Observations), &consensus.Observation{})
	v := voter{member: member, prices: pricesOf(o, pairs), stances: slices.Repeat([]Stance{Pending}, len(pairs))}
	initial := e.Initial
	if e.Number == 0 {
		initial = e.Observations
	}
	if first := observationBy(member, initial); first != nil {
		for k, p := range pricesOf(first, pairs) {
			if p.IsZero() {
				v.stances[k] = NoPrice
			}
		}
	}
	return v
}

// observationBy returns a member's observation in a list, or nil.
func observationBy(member signing.Address, list []*consensus.Observation) *consensus.Observation {
	if i := slices.IndexFunc(list, func(o *consensus.Observation) bool { return o.Observer == member }); i >= 0 {
		return list[i]
	}
	return nil
}

// pricesOf returns an observation's price for each of the sorted pairs, or zero where it has none.
func pricesOf(o *consensus.Observation, pairs []price.Pair) []price.Price {
	if slices.Equal(o.Pairs, pairs) {
		return o.Prices
	}
	prices := make([]price.Price, len(pairs))
	next := 0
	for k, pair := range pairs {
		if seek(o.Pairs, &next, pair) {
			prices[k] = o.Prices[next-1]
		}
	}
	return prices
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

// addOutcome records whether the pair was signed or needed no price.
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
}

// bestSigners returns the signers of the best supported report that includes the pair.
func (e *Evidence) bestSigners(pair price.Pair) (signers []consensus.Signed) {
	for _, p := range e.Proposals {
		if len(p.Signed) > len(signers) && p.Answer(pair) != nil {
			signers = p.Signed
		}
	}
	return signers
}

// hasAllVotes reports whether no member can still send a price. One that had none at first may have one in a retry.
func (v *Verdict) hasAllVotes() bool {
	return !slices.ContainsFunc(v.voters, func(of voter) bool {
		return of.prices[v.index].IsZero() && (v.Number > 0 || of.stances[v.index] == Pending)
	})
}

// markAbsent stops waiting for observations.
func (v *Verdict) markAbsent() {
	for i := range v.voters {
		if stance := &v.voters[i].stances[v.index]; *stance == Pending {
			*stance = Absent
		}
	}
}

// decide compares the prices. mayChange is set if more prices are expected.
func (v *Verdict) decide(mayChange bool) {
	if !v.Signed {
		v.Median = v.observedMedian()
	}
	for i := range v.voters {
		observed, stance := v.voters[i].prices[v.index], &v.voters[i].stances[v.index]
		if observed.IsZero() {
			continue
		}
		v.Priced++
		*stance = Outlier
		if v.Median.Within(observed, v.Limit) {
			*stance = Agrees
			v.Agreeing++
		}
	}
	// Without a quorum, more than half of all members must agree on the median. Counting only the prices that
	// arrived would let a few faulty members make an honest one an outlier. Exactly half is enough if some member
	// has no price and none is still expected, as with two that agree, one outlier and one offline.
	hasMajority := 2*v.Agreeing > v.Voters() || 2*v.Agreeing == v.Voters() && v.Priced < v.Voters() && !mayChange
	if !v.Signed && v.Agreeing < v.Quorum && !hasMajority {
		v.dispute()
	}
}

// markTolerated finds the outliers among the agreeing votes. It needs a quorum, because with fewer prices a single
// faulty member could be the median.
func (v *Verdict) markTolerated(maxDeviation uint64) {
	if v.Agreeing < v.Quorum {
		return
	}
	for _, of := range v.voters {
		if of.stances[v.index] == Agrees && !v.Median.Within(of.prices[v.index], maxDeviation) {
			of.stances[v.index] = Tolerated
			v.tolerated++
		}
	}
}

// observedMedian returns the lower median of the votes that have a price.
func (v *Verdict) observedMedian() price.Price {
	return price.LowerMedian(v.appendPrices(make([]price.Price, 0, consensus.MaxSigners)))
}

func (v *Verdict) appendPrices(prices []price.Price) []price.Price {
	for i := range v.voters {
		if observed := v.voters[i].prices[v.index]; !observed.IsZero() {
			prices = append(prices, observed)
		}
	}
	return prices
}

// dispute withdraws the median, and groups the prices instead.
func (v *Verdict) dispute() {
	v.Median = price.Price{}
	for i := range v.voters {
		if !v.voters[i].prices[v.index].IsZero() {
			v.voters[i].stances[v.index] = Disputed
		}
	}
	if v.Priced < 2 { // the usual case at the start of a round
		return
	}
	groups := v.groups()
	v.isSplit = len(groups) > 1
	for _, group := range groups {
		v.Agreeing = max(v.Agreeing, min(len(group), v.Quorum-1)) // only the median can get a quorum (rule 4.5)
	}
}

// groups returns the disputed votes in groups of similar prices, lowest first.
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

// halt marks the pair as halted. Nobody is expected to have a price then.
func (v *Verdict) halt() {
	v.Halted = true
	for i := range v.voters {
		if v.voters[i].prices[v.index].IsZero() {
			v.voters[i].stances[v.index] = NotAsked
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

// IsUnanimous reports whether every member has a price, and none is an outlier.
func (v *Verdict) IsUnanimous() bool { return v.Agreeing == v.Voters() && !v.IsLoose() }

// IsLoose reports whether some of the agreeing votes are Tolerated.
func (v *Verdict) IsLoose() bool { return v.tolerated > 0 }

// IsContested reports whether the median owes its majority to GP_QUORUMTOLERANCE, so that the outliers may be right.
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

// Fault describes why a vote doesn't support the median, as in "is 3.00% above the median". It returns "" for a
// disputed vote, and if nothing is known against the member.
func (v *Verdict) Fault(vote Vote) string {
	switch vote.Stance {
	case Absent:
		return "sent no observation"
	case NoPrice:
		return "has no price for it"
	case Outlier:
		return v.DescribeDeviation(vote)
	default:
		return ""
	}
}

// DescribeDeviation says how far an outlier is off, as in "is 3.00% above the median".
func (v *Verdict) DescribeDeviation(vote Vote) string {
	if vote.Price.Compare(v.Median) < 0 {
		return "is " + global.Percent(-*v.Deviation(vote), 2) + " below the median"
	}
	return "is " + global.Percent(*v.Deviation(vote), 2) + " above the median"
}

// IsTie reports whether the prices are split without a majority, and no further observation can change that.
func (v *Verdict) IsTie() bool { return v.Final && v.isSplit }

// DescribeTie names the groups, as in "no majority: 2850 from a and b versus 3000 from c and d".
func (v *Verdict) DescribeTie(names roster.Names) string {
	var groups []string
	for _, group := range v.groups() {
		var labels []string
		for _, vote := range group {
			labels = append(labels, names.Label(vote.Member))
		}
		slices.Sort(labels)
		groups = append(groups, group[0].Price.String()+" from "+strings.Join(labels, " and "))
	}
	return "no majority: " + strings.Join(groups, " versus ")
}
