package agreement

import (
	"cmp"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file derives verdicts from what a node has seen. It blames a member only on firm evidence: a member is Absent
// only if this node would have received its observation, and an Outlier only if enough others agree against it.

// Evidence is what a node knows about an attempt.
type Evidence struct {
	consensus.AttemptState
	Certificates []*consensus.Certificate
	Halted       []price.Pair // sorted; those for which this node's sources report a halt in this round

	// Running means that more observations are expected. Complete means that the node listened for as long as
	// observations were accepted. Neither is set just after the attempt's end, when a late one may still be accepted.
	Running, Complete bool

	// Initial holds, for a retry, the observations of the round's first attempt. Only they show that a member has no
	// price. In a retry, such a member sends nothing, unless it happens to be retrying another pair too.
	Initial []*consensus.Observation

	// FirstRound is set for the round during which this node started. See excusesSilence for its effect.
	FirstRound bool
}

// Judge returns the verdict for each of the pairs, which must be sorted.
func Judge(policy *consensus.Policy, e *Evidence, pairs []price.Pair) []Verdict {
	p := e.newPoll(policy, pairs)
	verdicts := make([]Verdict, len(pairs))
	nextSigned, nextHalted := make([]int, len(e.Certificates)), 0 // positions for seek
	for k, pair := range pairs {
		v := &verdicts[k]
		v.poll, v.index, v.Pair = p, k, pair
		v.Limit = policy.AgreementLimitOf(pair)
		e.addOutcome(v, nextSigned)
		e.judgeVotes(v, policy)
		if !v.Signed && v.Priced > 0 { // under overload, nobody observes most pairs
			v.Signers = e.bestSigners(pair)
		}
		if seek(e.Halted, &nextHalted, pair) && !v.Settled() {
			v.halt()
		}
	}
	return verdicts
}

// judgeVotes sets each member's stance, and decides whether the verdict is final.
func (e *Evidence) judgeVotes(v *Verdict, policy *consensus.Policy) {
	isSilenceExcused := e.excusesSilence(v, policy)
	hasAllVotes := !v.Open && v.hasAllVotes() // in an open network, another node can always turn up
	expectsMore := (e.Running || isSilenceExcused) && !hasAllVotes

	v.comparePrices()
	if !v.Signed && v.Agreeing < v.Quorum && !v.hasMajority(expectsMore) {
		v.dispute()
	}
	if v.Limit > policy.MaxDeviation {
		v.markTolerated(policy.MaxDeviation)
	}

	if e.Complete && !isSilenceExcused {
		v.markAbsent()
		v.Final = true
		return
	}
	awaitsSignatures := !v.Signed && v.Agreeing >= v.Quorum
	v.Final = hasAllVotes && !awaitsSignatures
}

// excusesSilence reports whether a member without an observation stays Pending, even after the attempt has ended.
//
// A member normally stops observing a pair for the rest of the round once the price is signed, or once it has found
// that no price is due (GP_DEVIATIONTHRESHOLD). In its first round, this node may have missed that. For example, a
// member finds ETH-USD not due at 12:00:01, and this node starts at 12:00:20. The member sends nothing in the retry
// that this node sees, although it is healthy. So does a member that has itself started after the price was signed.
//
// An unsigned pair in a network without a threshold has no such excuse, so silence counts there from the start.
func (e *Evidence) excusesSilence(v *Verdict, policy *consensus.Policy) bool {
	mayBeSettled := v.Signed || policy.DeviationThreshold > 0
	return e.FirstRound && mayBeSettled
}

// hasAllVotes reports whether no member can still send a price. One that had none at first may have one in a retry.
func (v *Verdict) hasAllVotes() bool {
	isRetry := v.Number > 0
	return !slices.ContainsFunc(v.voters, func(of voter) bool {
		return of.prices[v.index].IsZero() && (isRetry || of.stances[v.index] == Pending)
	})
}

// comparePrices sets the median, and marks each member with a price as agreeing with it or as an outlier.
func (v *Verdict) comparePrices() {
	if !v.Signed {
		v.Median = price.LowerMedian(v.appendPrices(make([]price.Price, 0, consensus.MaxSigners)))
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
}

// hasMajority reports whether enough members agree on the median to call the others outliers without a quorum.
//
// That takes more than half of all members. Counting only the prices that arrived would let a few faulty members make
// an honest one an outlier. Exactly half is enough if some member has no price and none is still expected, as with two
// that agree, one outlier and one offline.
func (v *Verdict) hasMajority(expectsMore bool) bool {
	if 2*v.Agreeing == v.Voters() {
		return v.Priced < v.Voters() && !expectsMore
	}
	return 2*v.Agreeing > v.Voters()
}

// dispute withdraws a median that too few members agree on, and groups the prices instead.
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

// markAbsent stops waiting for observations.
func (v *Verdict) markAbsent() {
	for i := range v.voters {
		if stance := &v.voters[i].stances[v.index]; *stance == Pending {
			*stance = Absent
		}
	}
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

// addOutcome records whether the pair was signed or needed no price. next holds seek's position in each certificate.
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

// newPoll collects the votes of the attempt's observers, and of anyone else who sent an observation.
func (e *Evidence) newPoll(policy *consensus.Policy, pairs []price.Pair) *poll {
	p := &poll{Attempt: e.Attempt, Quorum: policy.In(e.Round).Quorum, Open: policy.Open()}
	members := slices.Clone(policy.Observers(e.Attempt))
	for _, o := range e.Observations {
		members = append(members, o.Observer)
	}
	slices.SortFunc(members, signing.Address.Compare)
	for _, member := range slices.Compact(members) {
		p.voters = append(p.voters, e.voter(member, pairs))
	}
	return p
}

// voter returns a member's votes. Each starts with the stance for a missing price, until comparePrices finds one.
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
