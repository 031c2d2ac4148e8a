package health

import (
	"cmp"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// The safety margin is how many more members can fail before prices stop being signed:
//
//	margin = members that count - quorum
//
// A member counts for a pair if it has no fault and no doubt. A fault is evidence about the last decided round, such as an
// outlier. A doubt is a reason why the member may miss a coming one (doubts.go). Doubts can't show that prices have
// stopped, so they lower the margin only to zero. The network's margin is that of its weakest pair.

// headcount is one pair's safety margin, with the members that it rests on. The lists of numbers are indexes into
// Network.Members.
type headcount struct {
	verdict  *agreement.Verdict
	failures int // the margin

	working []int // the members without a fault
	faulty  []exclusion

	counted  []int // the working members without a doubt
	doubtful []exclusion
}

// exclusion is the reason why a member doesn't count.
type exclusion struct {
	member *members.Member
	reason string
}

// countHeads returns a headcount for each verdict, except those of halted pairs, unless all pairs are halted.
func (n *Network) countHeads(verdicts []*agreement.Verdict, o *Outlook) (counts []headcount) {
	anyActive := slices.ContainsFunc(verdicts, func(v *agreement.Verdict) bool { return !v.Halted })
	for _, v := range verdicts {
		if !v.Halted || !anyActive {
			counts = append(counts, n.countPair(v, o))
		}
	}
	return counts
}

func (n *Network) countPair(v *agreement.Verdict, o *Outlook) headcount {
	c := headcount{verdict: v}
	c.working, c.faulty = n.sortByFault(v)
	spare := c.support(c.working) - n.Roster.Quorum

	// More failures can move the median further, so each number of failures has its own doubts about prices.
	survives := func(failures int) bool {
		counted, _ := n.sortByDoubt(&c, o, failures)
		return c.support(counted)-failures >= n.Roster.Quorum+o.changeCost
	}
	for c.failures = spare; c.failures > 0 && !survives(c.failures); {
		c.failures--
	}
	c.counted, c.doubtful = n.sortByDoubt(&c, o, min(c.failures+1, spare)) // these explain why it isn't higher
	return c
}

// support returns how many signatures some members can give one price. An attempt has a limited number of observers, and
// in a tie, only the largest group can sign together.
func (c *headcount) support(indexes []int) int {
	if c.verdict.IsTie() {
		return min(len(indexes), c.verdict.Agreeing)
	}
	return min(len(indexes), consensus.MaxSigners)
}

// sortByFault sorts the members into working and faulty ones.
func (n *Network) sortByFault(v *agreement.Verdict) (working []int, faulty []exclusion) {
	// A large or open network asks only some members. In a small roster, one that wasn't asked has joined since, and will
	// observe from now on.
	asksOnlySome := (v.Open || len(n.Members) > consensus.MaxSigners) && n.IsConclusive(v) && !v.Halted
	for i := range n.Members {
		m := &n.Members[i]
		if asksOnlySome && v.Of(m.Address).Stance == agreement.NotAsked {
			continue
		}
		if fault := faultOf(m, v); fault != "" {
			faulty = append(faulty, exclusion{m, fault})
		} else {
			working = append(working, i)
		}
	}
	return working, faulty
}

// sortByDoubt sorts the working members into those that count and doubtful ones, assuming that some of them fail.
func (n *Network) sortByDoubt(c *headcount, o *Outlook, failures int) (counted []int, doubtful []exclusion) {
	medians := possibleMedians(c.verdict, failures)
	for _, i := range c.working {
		m := &n.Members[i]
		if doubt := cmp.Or(o.Doubts[m.Address], o.doubtAboutPrice(m, c.verdict, medians)); doubt != "" {
			doubtful = append(doubtful, exclusion{m, doubt})
		} else {
			counted = append(counted, i)
		}
	}
	return counted, doubtful
}

// faultOf returns why a member isn't helping a pair to its quorum, or "".
func faultOf(m *members.Member, v *agreement.Verdict) string {
	isOwn := func(s consensus.Signed) bool { return s.Signer == m.Address }
	switch priceFault := v.Fault(v.Of(m.Address)); {
	case m.IsOffline():
		return "is offline"
	case priceFault != "":
		return priceFault
	case missesSignatures(v) && !slices.ContainsFunc(v.Signers, isOwn):
		return "sent no signature"
	}
	return ""
}

// missesSignatures reports whether a quorum agreed on the price, but too few members signed it.
func missesSignatures(v *agreement.Verdict) bool {
	return v.Final && !v.Settled() && v.Agreeing >= v.Quorum && len(v.Signers) < v.Quorum
}

// asked returns how many members were asked for a price.
func (c *headcount) asked() int { return min(len(c.working)+len(c.faulty), consensus.MaxSigners) }

// weakest returns the first headcount with the lowest margin. counts must not be empty.
func weakest(counts []headcount) headcount {
	return slices.MinFunc(counts, func(a, b headcount) int { return a.failures - b.failures })
}

// addMargin sets n.Margin from n.counts.
func (n *Network) addMargin() {
	if len(n.counts) == 0 {
		n.Margin = nil
		return
	}
	c := weakest(n.counts)
	excluded := c.asked() - c.support(c.counted)
	n.Margin = &Margin{Failures: c.failures, Text: n.describeMargin(&c), Pair: c.verdict.Pair, Excluded: excluded}
	alike := slices.DeleteFunc(slices.Clone(n.counts), func(other headcount) bool { return other.failures != c.failures })
	if len(alike) > 1 && excluded > 0 {
		n.Margin.Text += ", and the same goes for " + global.Plural(len(alike)-1, "other pair")
	}
}

// ForPair returns a copy of n whose verdicts, margin and participation cover only one pair.
func (n *Network) ForPair(pair price.Pair) Network {
	only := *n
	only.Verdicts = nil
	for _, round := range n.Verdicts {
		if v := agreement.Find(round, pair); v != nil {
			only.Verdicts = append(only.Verdicts, []agreement.Verdict{*v})
		}
	}
	only.counts = only.countHeads(only.Current(), &n.Outlook)
	only.addMargin()
	return only.WithParticipation()
}

// Tally describes the weakest pair of one round.
type Tally struct {
	Verdict  *agreement.Verdict
	Asked    int // the members that were asked for a price
	Agreeing int // those of them that are online and agree
	Failures int // the safety margin
}

// TallyOf returns the margin that one round had. Unlike Network.Margin, it counts the members that may not take part in the
// coming rounds, so it doesn't depend on their first status heartbeats. verdicts must not be empty.
func (n *Network) TallyOf(verdicts []*agreement.Verdict) Tally {
	c := weakest(n.countHeads(verdicts, new(Outlook)))
	return Tally{Verdict: c.verdict, Asked: c.asked(), Agreeing: c.support(c.working), Failures: c.failures}
}
