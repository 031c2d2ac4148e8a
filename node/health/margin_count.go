package health

import (
	"cmp"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// standing is what a member contributes to one pair's safety margin.
type standing int

const (
	faulty     standing = iota // it isn't helping the pair to its quorum
	doubtful                   // it is helping, but may not take part in each coming round
	dependable                 // it counts toward the margin
)

// scope is the period that a margin describes.
type scope int

const (
	comingRounds scope = iota
	thisRound
)

// standingOf decides whether a member counts toward a pair's safety margin, and gives the reason if it doesn't. The
// verdict is the evidence about one round, and Network.Doubts is the evidence about the coming ones.
func (n *Network) standingOf(m *members.Member, v *agreement.Verdict, s scope) (_ standing, reason string) {
	priceFault := v.Fault(v.Of(m.Address))
	switch {
	case m.IsOffline():
		return faulty, "is offline"
	case priceFault != "":
		return faulty, priceFault
	case missesSignatures(v) && !hasSigned(m, v):
		return faulty, "sent no signature"
	case s == comingRounds && n.Doubts[m.Address] != "":
		return doubtful, n.Doubts[m.Address]
	}
	return dependable, ""
}

// missesSignatures reports whether a quorum agreed on the price, but too few members signed it.
func missesSignatures(v *agreement.Verdict) bool {
	return v.Final && !v.Settled() && v.Agreeing >= v.Quorum && len(v.Signers) < v.Quorum
}

func hasSigned(m *members.Member, v *agreement.Verdict) bool {
	return slices.ContainsFunc(v.Signers, func(s consensus.Signed) bool { return s.Signer == m.Address })
}

// headcount sorts the members by what they contribute to one pair.
//
// Both "a member can fail" and "prices have stopped" need evidence. A margin above zero therefore counts only the
// dependable members, and a margin below zero counts all that are working.
type headcount struct {
	total      int   // the members that were asked for a price
	working    int   // those of them that are online, and that the verdict has nothing against
	dependable []int // the working ones that would take part in each coming round, as indexes into Network.Members
	faulty     []exclusion
	doubtful   []exclusion
}

// exclusion is the reason why a member doesn't count.
type exclusion struct {
	member *members.Member
	reason string
}

func countHeads(n *Network, v *agreement.Verdict, s scope) (c headcount) {
	// In a small roster, a member that wasn't asked has joined since, and will observe from now on.
	mayBeUnasked := (v.Open || len(n.Members) > consensus.MaxSigners) && n.IsConclusive(v) && !v.Halted
	for i := range n.Members {
		m := &n.Members[i]
		if mayBeUnasked && v.Of(m.Address).Stance == agreement.NotAsked {
			continue
		}
		switch kind, reason := n.standingOf(m, v, s); kind {
		case faulty:
			c.faulty = append(c.faulty, exclusion{m, reason})
		case doubtful:
			c.doubtful = append(c.doubtful, exclusion{m, reason})
		case dependable:
			c.dependable = append(c.dependable, i)
		}
	}
	c.working = min(len(c.dependable)+len(c.doubtful), consensus.MaxSigners)
	c.total = min(c.working+len(c.faulty), consensus.MaxSigners)
	if v.IsTie() {
		c.working = min(c.working, v.Agreeing)
	}
	return c
}

// counted returns how many members count toward the margin.
func (c *headcount) counted() int { return min(c.working, len(c.dependable)) }

// spare returns the margin that the number of members allows.
func (c *headcount) spare(n *Network) int {
	if c.working < n.Roster.Quorum {
		return c.working - n.Roster.Quorum
	}
	return max(0, c.counted()-required(n))
}

// required returns how many of today's members the coming rounds need.
func required(n *Network) int { return n.Roster.Quorum + n.changeCost }

// failures returns the margin. It is lower than spare if a failure could move the median away from members that agree
// with it now. For example, 99.1, 100, 100.9 and 100.9 are all within 1% of their median. Without the 100, the
// median is 100.9, and only two members agree.
func (c *headcount) failures(n *Network, v *agreement.Verdict) int {
	spare := c.spare(n)
	if spare <= 0 {
		return spare
	}
	prices, limit := v.Prices(), c.narrowestLimit(n, v)
	if len(prices) < v.Quorum || prices[len(prices)-1].Within(prices[0], limit) {
		return spare
	}
	for failed := 1; failed <= spare; failed++ {
		lowest := max(0, len(prices)-failed-1) / 2 // the median if the members with the highest prices fail
		for _, median := range prices[lowest:min(lowest+failed+1, len(prices))] {
			if c.countAgreeing(n, v, median, limit)-failed < required(n) {
				return failed - 1
			}
		}
	}
	return spare
}

// narrowestLimit returns the tolerance that every dependable member accepts. They differ while one is being changed.
func (c *headcount) narrowestLimit(n *Network, v *agreement.Verdict) uint64 {
	limit := v.Limit
	for _, i := range c.dependable {
		limit = min(limit, cmp.Or(n.Members[i].AgreementLimit, limit))
	}
	return limit
}

// countAgreeing counts the dependable members that would agree with a median, or whose price isn't known yet.
func (c *headcount) countAgreeing(n *Network, v *agreement.Verdict, median price.Price, limit uint64) (count int) {
	for _, i := range c.dependable {
		if observed := v.Of(n.Members[i].Address).Price; observed.IsZero() || median.Within(observed, limit) {
			count++
		}
	}
	return count
}
