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

// Contract says when a contract of the first release that has the members and the quorum from before a change
// can get the new ones by its function configure, so that it refuses no price.
type Contract struct {
	// Round is the first round with the new members and the new quorum.
	Round time.Time `json:"round"`
	// Signers are the argument of configure, ascending. A plan that needs new keys has none.
	Signers []signing.Address `json:"signers,omitempty"`
	// Quorum is the argument of configure.
	Quorum int `json:"quorum"`
	// After is a round: wait until the contract has a price of it, or a later one. Zero: no need to wait.
	After time.Time `json:"after,omitzero"`
	// Before is when configure must be in a block. Zero: no limit.
	Before time.Time `json:"before,omitzero"`
	// Obstacle says why there is no such time. It is empty if there is one.
	Obstacle string `json:"obstacle,omitempty"`
	// TwoDates has the flags of two calls of `org change` that reach the same end without the obstacle.
	TwoDates [][]string `json:"two_dates,omitempty"`
	// Later replaces what was planned for the roster's later changes, which may name a key that is removed.
	Later []Contract `json:"later,omitempty"`
}

// configuringTime is the least time that TwoDates leaves for configure. A multisig may need that long.
const configuringTime = 24 * time.Hour

// planContract plans configure for this change and for each later one.
func (c *change) planContract(o ChangeOptions) Contract {
	contract := c.planConfigure(c.date, o)
	for _, later := range c.roster.PeriodsFrom(contract.Round)[1:] {
		contract.Later = append(contract.Later, c.planConfigure(later.From, o))
	}
	return contract
}

// planConfigure applies one rule: in each round the network's term must satisfy the contract's.
func (c *change) planConfigure(date time.Time, o ChangeOptions) Contract {
	round := c.folder.firstRoundFrom(date)
	before := c.roster.PeriodsFrom(round.Add(-c.folder.interval))[0]
	coming := c.roster.PeriodsFrom(round)
	after := coming[0]
	contract := Contract{Round: round, Signers: slices.Clone(after.Members), Quorum: after.Quorum}
	if o.PlanOnly && slices.ContainsFunc(c.newcomers, func(n newcomer) bool { return n.keyIsNew }) {
		contract.Signers = nil
	}
	switch {
	case 3*after.Quorum < 2*len(after.Members):
		contract.Obstacle = "the contract refuses a quorum below two thirds of the signers"
	case before.Satisfies(after.Term):
		contract.Before = round
		if !before.From.IsZero() {
			contract.After = c.folder.firstRoundFrom(before.From)
		}
	case after.Satisfies(before.Term):
		contract.After = round
		if len(coming) > 1 {
			contract.Before = c.folder.firstRoundFrom(coming[1].From)
		}
	default:
		contract.Obstacle = "the contract may refuse prices between the change and configure, whichever comes first"
		if date.Equal(c.date) && len(coming) == 1 { // the second date could collide with a later change
			contract.TwoDates = c.splitInTwo(before.Term, after.Term, o)
		}
	}
	return contract
}

// splitInTwo adds at the first date and removes at the second. The quorum between them satisfies both terms.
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
		if len(c.roster.linesOf(m.Name)) != 1 || checkName(m.Name) != nil { // a shell would trip on O'Brien
			request = m.Address.String()
		}
		second = append(second, "--remove", request)
	}
	secondDate := c.date.Add(max(configuringTime, 2*c.folder.interval))
	return [][]string{
		append(first, "--quorum", strconv.Itoa(between), "--at", global.RFC3339(c.date)),
		append(second, "--quorum", strconv.Itoa(after.Quorum), "--at", global.RFC3339(secondDate)),
	}
}
