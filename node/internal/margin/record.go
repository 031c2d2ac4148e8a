package margin

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
)

const (
	participationRounds = 16
	// A fault is persistent if it shows in persistentRounds of the last recentRounds that could have shown it.
	// They need not be consecutive, so an intermittent fault is reported too.
	persistentRounds = 3
	recentRounds     = 6
	// A fault is intermittent after persistentRounds separate outages in intermittentRounds. That finds one in every third
	// round, even while the two newest rounds are still waiting for an observation.
	intermittentRounds = 3*persistentRounds + 2
)

// addParticipation counts the rounds in which each member had a price, and finds its largest current deviation.
func addParticipation(n *members.Network, current []*agreement.Verdict) {
	distinct := make([][]*agreement.Verdict, len(n.Verdicts))
	for k, round := range n.Verdicts {
		for i := range round {
			if (i == 0 || !isAlike(&round[i], &round[i-1])) && IsConclusive(n, &round[i]) {
				distinct[k] = append(distinct[k], &round[i])
			}
		}
	}
	for i := range n.Members {
		m, p := &n.Members[i], new(members.Participation)
		for k := len(distinct) - 1; k >= 0 && p.Rounds < participationRounds; k-- {
			countRound(p, m.Address, distinct[k])
		}
		for _, v := range current {
			d := v.Deviation(v.Of(m.Address))
			if d != nil && (p.Deviation == nil || max(*d, -*d) > max(*p.Deviation, -*p.Deviation)) {
				p.Deviation, p.Pair = d, v.Pair
			}
		}
		m.Participation = nil
		if p.Rounds > 0 {
			m.Participation = p
		}
	}
}

func countRound(p *members.Participation, member signing.Address, verdicts []*agreement.Verdict) {
	count := func(matches func(agreement.Vote) bool) int {
		if slices.ContainsFunc(verdicts, func(v *agreement.Verdict) bool { return matches(v.Of(member)) }) {
			return 1
		}
		return 0
	}
	p.Rounds += count(func(vote agreement.Vote) bool { return vote.Stance != agreement.NotAsked })
	p.Observed += count(func(vote agreement.Vote) bool { return !vote.Price.IsZero() })
	p.Outliers += count(agreement.Vote.IsOutlier)
}

// Tracker reports hubs, and other members that are online, but persistently disagree or send no price. The zero value
// is ready to use. It is not safe for concurrent use.
type Tracker struct {
	offline map[signing.Address]time.Time // when each current member was last seen to be offline
	hubs    map[signing.Address]time.Time // when each current hub was first seen
}

// AddProblems adds hubs and the other members' persistent faults to n.Problems, and sets the Doubt of members that fail
// intermittently. It returns the pairs for which this node is repeatedly an outlier, a round before the other members
// report that.
func (t *Tracker) AddProblems(n *members.Network) (ownOutliers []price.Pair) {
	offline := make(map[signing.Address]time.Time, len(n.Members))
	suspects := suspectPairs(n)
	for _, m := range n.Members {
		if last := t.offline[m.Address]; !last.After(n.Time.Time) { // the clock may have been set back
			offline[m.Address] = last
		}
		if !m.Online() { // members_heard reports that
			offline[m.Address] = n.Time.Time
			continue
		}
		if m.Address == n.Self { // own_prices and price cover this node
			continue
		}
		for _, kind := range []members.Kind{members.Outlier, members.Absent} {
			if faults := findFaults(suspects, m.Address, kind, persistentRounds, offline[m.Address]); len(faults) > 0 {
				n.Problems = append(n.Problems, newProblem(n, m.Address, kind, faults))
			}
		}
	}
	t.offline = offline
	doubtIntermittent(n, suspects)
	t.addHubs(n)
	slices.SortStableFunc(n.Problems, func(a, b members.Problem) int { return a.Since.Compare(b.Since.Time) })

	for _, f := range findFaults(suspects, n.Self, members.Outlier, persistentRounds-1, time.Time{}) {
		ownOutliers = append(ownOutliers, f.last.Pair)
	}
	return ownOutliers
}

// suspectPairs returns, for each pair that repeatedly wasn't unanimous, its verdicts with a median or a tie,
// newest first.
func suspectPairs(n *members.Network) (suspects [][]*agreement.Verdict) {
	var verdicts []*agreement.Verdict
	for pair := range n.Verdicts[0] {
		verdicts = verdicts[:0]
		divided := 0
		for _, round := range slices.Backward(n.Verdicts) {
			if v := &round[pair]; v.Halted { // no later round could show that an earlier fault is over
				break
			} else if !v.Median.IsZero() || v.IsTie() {
				verdicts = append(verdicts, v)
				if !v.IsUnanimous() {
					divided++
				}
			}
		}
		if divided > 1 {
			suspects = append(suspects, slices.Clone(verdicts))
		}
	}
	return suspects
}

// fault describes how often a member failed for one pair.
type fault struct {
	rounds, of  int
	first, last *agreement.Verdict
}

// findFaults returns the pairs for which a member failed in at least minRounds recent rounds. Absence counts only
// since it was last offline.
func findFaults(
	suspects [][]*agreement.Verdict, member signing.Address, kind members.Kind, minRounds int, offline time.Time,
) (faults []fault) {
	for _, verdicts := range suspects {
		var f fault
		for i := 0; i < len(verdicts) && f.of < recentRounds; i++ {
			v := verdicts[i]
			vote := v.Of(member)
			failed := vote.IsOutlier()
			if kind == members.Absent {
				failed = vote.IsMissing() && v.Round.Start().After(offline)
			} else if vote.Price.IsZero() { // an overloaded node rotates through its pairs
				continue
			}
			f.of++
			if failed {
				f.rounds, f.first, f.last = f.rounds+1, v, cmp.Or(f.last, v)
			}
		}
		if f.rounds >= minRounds {
			faults = append(faults, f)
		}
	}
	return faults
}

// newProblem describes the most frequent of a member's faults, and counts the others.
func newProblem(n *members.Network, member signing.Address, kind members.Kind, faults []fault) members.Problem {
	f := slices.MaxFunc(faults, func(a, b fault) int { return a.rounds - b.rounds })
	text := fmt.Sprintf("is online, but this node received no %s price from it", f.last.Pair)
	if kind == members.Outlier {
		text = fmt.Sprintf("is an outlier (%s %s)", f.last.Pair, f.last.DescribeDeviation(f.last.Of(member)))
	}
	text = fmt.Sprintf("%s %s in %d of the last %d rounds", n.Names.Label(member), text, f.rounds, f.of)
	if len(faults) > 1 {
		text += ", and likewise for " + global.Plural(len(faults)-1, "other pair")
	}
	if kind == members.Outlier && f.last.IsContested() {
		text += ", but no majority is close to that median, so the median itself may be wrong"
	}
	since := consensus.Time{Time: f.first.Round.Start()}
	return members.Problem{Kind: kind, Members: []signing.Address{member}, Text: text, Since: since}
}
