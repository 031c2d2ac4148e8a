package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
)

const (
	// A fault is persistent if it shows in persistentRounds of the last recentRounds that could have shown it.
	// They need not be consecutive, so an intermittent fault is reported too.
	persistentRounds = 3
	recentRounds     = 6
	// A fault is intermittent after persistentRounds separate outages in intermittentRounds. That finds one in every third
	// round, even while the two newest rounds are still waiting for an observation.
	intermittentRounds = 3*persistentRounds + 2
)

// addPriceProblems reports the other members that are online, but persistently disagree or send no price.
func (n *Network) addPriceProblems(suspects [][]*agreement.Verdict, lastOffline map[signing.Address]time.Time) {
	offline := make(map[signing.Address]time.Time, len(n.Members))
	for _, m := range n.Members {
		if last := lastOffline[m.Address]; !last.After(n.Time.Time) { // the clock may have been set back
			offline[m.Address] = last
		}
		if m.IsOffline() { // members_heard reports that
			offline[m.Address] = n.Time.Time
			continue
		}
		if m.Address == n.Self || m.State() == members.JustDisconnected { // other checks cover those
			continue
		}
		for _, kind := range []Kind{Outlier, Absent} {
			if faults := findFaults(suspects, m.Address, kind, persistentRounds, offline[m.Address]); len(faults) > 0 {
				n.Problems = append(n.Problems, newProblem(n, m.Address, kind, faults))
			}
		}
	}
	n.lastOffline = offline
	for _, f := range findFaults(suspects, n.Self, Outlier, persistentRounds-1, time.Time{}) {
		n.OwnOutliers = append(n.OwnOutliers, f.last.Pair)
	}
}

// suspectPairs returns, for each pair that repeatedly wasn't unanimous, its verdicts with a median or a tie,
// newest first.
func (n *Network) suspectPairs() (suspects [][]*agreement.Verdict) {
	if len(n.Verdicts) == 0 { // a bootstrap node
		return nil
	}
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
	suspects [][]*agreement.Verdict, member signing.Address, kind Kind, minRounds int, offline time.Time,
) (faults []fault) {
	for _, verdicts := range suspects {
		var f fault
		for i := 0; i < len(verdicts) && f.of < recentRounds; i++ {
			v := verdicts[i]
			vote := v.Of(member)
			failed := vote.IsOutlier()
			if kind == Absent {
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
func newProblem(n *Network, member signing.Address, kind Kind, faults []fault) Problem {
	f := slices.MaxFunc(faults, func(a, b fault) int { return a.rounds - b.rounds })
	text := fmt.Sprintf("is online, but this node received no %s price from it", f.last.Pair)
	if kind == Outlier {
		text = fmt.Sprintf("is an outlier (%s %s)", f.last.Pair, f.last.DescribeDeviation(f.last.Of(member)))
	}
	text = fmt.Sprintf("%s %s in %d of the last %d rounds", n.Names.Label(member), text, f.rounds, f.of)
	if len(faults) > 1 {
		text += ", and likewise for " + global.Plural(len(faults)-1, "other pair")
	}
	if kind == Outlier && f.last.IsContested() {
		text += ", but no majority is close to that median, so the median itself may be wrong"
	}
	since := consensus.Time{Time: f.first.Round.Start()}
	return Problem{Kind: kind, Members: []signing.Address{member}, Text: text, Since: since}
}
