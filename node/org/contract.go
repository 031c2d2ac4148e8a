package org

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// Contract describes when to call configure on a v1 contract, which can't schedule changes, so that it
// switches to the new members and quorum without rejecting any price.
type Contract struct {
	// Round is the first round with the new members and the new quorum.
	Round time.Time `json:"round"`
	// Signers is the argument to configure, in ascending order. It is empty in a plan that needs new keys.
	Signers []signing.Address `json:"signers,omitempty"`
	// Quorum is the argument to configure.
	Quorum int `json:"quorum"`
	// After, if set, means wait until the contract has a price from this round or a later one.
	After time.Time `json:"after,omitzero"`
	// Before, if set, is the deadline for the configure transaction to be mined.
	Before time.Time `json:"before,omitzero"`
	// Obstacle explains why there is no safe time to call configure. It is empty if there is one.
	Obstacle string `json:"obstacle,omitempty"`
	// TwoDates holds the flags for two runs of `org change` that reach the same result without the obstacle.
	TwoDates [][]string `json:"two_dates,omitempty"`
	// Later supersedes the plans for the roster's later changes, which may list a key that is being removed.
	Later []Contract `json:"later,omitempty"`
}

// configureWindow is the minimum time that TwoDates allows for calling configure. A multisig may need that
// long.
const configureWindow = 24 * time.Hour

// planContract plans the configure call for this change and for each later one.
func (c *change) planContract(o ChangeOptions) Contract {
	contract := c.planConfigure(c.date, o)
	for _, later := range c.roster.PeriodsFrom(contract.Round)[1:] {
		contract.Later = append(contract.Later, c.planConfigure(later.From, o))
	}
	return contract
}

// planConfigure plans one configure call. The rule is that in every round, the network's term must satisfy
// the contract's term.
func (c *change) planConfigure(date time.Time, o ChangeOptions) Contract {
	round := c.dir.firstRoundFrom(date)
	before := c.roster.PeriodsFrom(round.Add(-c.dir.interval))[0]
	upcoming := c.roster.PeriodsFrom(round)
	after := upcoming[0]
	contract := Contract{Round: round, Signers: slices.Clone(after.Members), Quorum: after.Quorum}
	if o.PlanOnly && slices.ContainsFunc(c.newMembers, func(n newMember) bool { return n.keyIsNew }) {
		contract.Signers = nil
	}
	switch {
	case 3*after.Quorum < 2*len(after.Members):
		contract.Obstacle = "the contract rejects a quorum below two thirds of the signers"
	case before.Satisfies(after.Term):
		contract.Before = round
		if !before.From.IsZero() {
			contract.After = c.dir.firstRoundFrom(before.From)
		}
	case after.Satisfies(before.Term):
		contract.After = round
		if len(upcoming) > 1 {
			contract.Before = c.dir.firstRoundFrom(upcoming[1].From)
		}
	default:
		contract.Obstacle = "the contract may reject prices between the change and the configure call, in either order"
		if date.Equal(c.date) && len(upcoming) == 1 { // the second date could collide with a later change
			contract.TwoDates = c.splitInTwo(before.Term, after.Term, o)
		}
	}
	return contract
}

// splitInTwo splits a change into two: the first adds members and the second removes them. The interim quorum
// satisfies both terms.
func (c *change) splitInTwo(before, after roster.Term, o ChangeOptions) [][]string {
	added := c.describeAll(after.Without(before), o)
	removed := c.describeAll(before.Without(after), o)
	between := max(before.Quorum+len(added), after.Quorum+len(removed))
	if between > consensus.MaxSigners {
		return nil
	}
	var first, second []string
	for _, m := range added {
		request := m.Name
		if !slices.ContainsFunc(o.Add, func(name string) bool { return input.Trim(name) == m.Name }) {
			request = cmp.Or(m.Name, "member") + "=" + m.Address.String()
		}
		first = append(first, "--add", request)
	}
	for _, m := range removed {
		request := m.Name
		if len(c.roster.linesOf(m.Name)) != 1 || checkName(m.Name) != nil { // ambiguous or not shell-safe, like O'Brien
			request = m.Address.String()
		}
		second = append(second, "--remove", request)
	}
	secondDate := c.date.Add(max(configureWindow, 2*c.dir.interval))
	return [][]string{
		append(first, "--quorum", strconv.Itoa(between), "--at", global.RFC3339(c.date)),
		append(second, "--quorum", strconv.Itoa(after.Quorum), "--at", global.RFC3339(secondDate)),
	}
}
