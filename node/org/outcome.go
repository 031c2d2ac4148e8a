package org

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Outcome describes what a change did, or would do. It contains no secrets.
type Outcome struct {
	Name       string    `json:"name"` // network name
	Dir        string    `json:"dir"`
	Applied    bool      `json:"applied"`     // false if PlanOnly was set
	At         time.Time `json:"at"`          // the date in the roster
	FirstRound time.Time `json:"first_round"` // start of the first round at or after At
	CopyBy     time.Time `json:"copy_by"`     // deadline for distributing the roster
	StopAfter  time.Time `json:"stop_after"`  // when removed nodes can be stopped
	Quorum     int       `json:"quorum"`      // quorum in FirstRound
	Members    []Member  `json:"members"`     // members in FirstRound, in roster order
	Added      []Member  `json:"added"`       // when canceling, the members whose removal is canceled
	Removed    []Member  `json:"removed"`     // when canceling, the members whose addition is canceled
	Files      []string  `json:"files"`       // files written (or to be written), relative to Dir
	Warnings   []string  `json:"warnings"`    // human-readable

	// RestartMachines reports that GP_SIGNERS in network.env was an address list. Nodes that use that list
	// need the new network.env and one restart.
	RestartMachines bool `json:"restart_machines"`
}

// drainTime is how long a removed node should keep running to store the prices from its last round.
const drainTime = 2 * time.Minute

func (c *change) outcome(network string) Outcome {
	round := c.firstRoundFrom(c.date)
	term := c.after.At(round)
	before, after := c.before.ActiveFrom(c.date), c.after.ActiveFrom(c.date)
	return Outcome{
		Name:       network,
		Dir:        filepath.Clean(c.Dir),
		Applied:    !c.PlanOnly,
		At:         c.date,
		FirstRound: round,
		CopyBy:     round.Add(-reloadTime),
		StopAfter:  round.Add(drainTime),
		Quorum:     term.Quorum,
		Members:    c.describe(term.Members),
		Added:      c.describe(without(after, before)),
		Removed:    c.describe(without(before, after)),
		Warnings:   QuorumWarnings(c.periods()),
	}
}

func without(all, some []signing.Address) []signing.Address {
	return slices.DeleteFunc(slices.Clone(all), func(a signing.Address) bool { return slices.Contains(some, a) })
}

// describe returns the given members in roster order. The result is never nil.
func (c *change) describe(addresses []signing.Address) []Member {
	members := []Member{}
	for _, line := range slices.Concat(c.after.MemberLinesInOrder(), c.before.MemberLinesInOrder()) {
		if slices.Contains(addresses, line.Address) {
			members = append(members, Member{Name: line.Name(), Address: line.Address})
			addresses = without(addresses, []signing.Address{line.Address})
		}
	}
	return members
}
