package membership

import (
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// RosterStatus is the state of the roster in the current round.
type RosterStatus struct {
	Quorum int `json:"quorum"`
	// Outvoted is true if more of the members that are alive disagree with this node's roster than agree with
	// it. In a tie, it is true if a differing roster has a larger quorum (rule 9.5). An outvoted node writes
	// no rows.
	Outvoted bool `json:"outvoted"`
	// Tied is true if the node is outvoted only by that tie-break.
	Tied bool `json:"tied,omitempty"`
	// Left is the start of the first round without this node, if it is a former member.
	Left consensus.Time `json:"left,omitzero"`
	// Next is the next change in this node's roster, or nil.
	Next *Change `json:"next_change,omitempty"`
}

// Change is a scheduled change of members or quorum. All lists are in ascending order.
type Change struct {
	Round   consensus.Time    `json:"round_time"` // the first round under the new roster
	Quorum  int               `json:"quorum"`     // Quorum and Members are the values after the change
	Members int               `json:"members"`
	Joining []signing.Address `json:"joining"`
	Leaving []signing.Address `json:"leaving"`
	Unaware []signing.Address `json:"unaware"` // current or joining members with a different roster
	Unheard []signing.Address `json:"unheard"` // current or joining members without a current heartbeat
}

func (m *Members) describeRoster(now time.Time, votes *vote) RosterStatus {
	var left time.Time
	if round := m.policy.LeaveRound(m.self, now); round != 0 {
		left = round.Start()
	}
	return RosterStatus{
		Quorum:   votes.term.Quorum,
		Outvoted: votes.outvoted(),
		Tied:     votes.outvoted() && votes.different == votes.same,
		Left:     consensus.Time{Time: left},
		Next:     m.describeNextChange(now, votes),
	}
}

func (m *Members) describeNextChange(now time.Time, votes *vote) *Change {
	if votes.own.nextChange == 0 {
		return nil
	}
	next := m.policy.In(votes.own.nextChange)
	unaware := []signing.Address{}
	unheard := []signing.Address{}
	for _, a := range m.policy.Admitted(now) {
		concerned := votes.term.Has(a) || next.Has(a)
		switch view := votes.others[a]; {
		case a == m.self || !concerned:
		case view == nil:
			unheard = append(unheard, a)
		case !votes.own.agreesAlways(view):
			unaware = append(unaware, a)
		}
	}
	return &Change{
		Round:   consensus.Time{Time: votes.own.nextChange.Start()},
		Quorum:  next.Quorum,
		Members: len(next.Members),
		Joining: next.Without(votes.term),
		Leaving: votes.term.Without(next),
		Unaware: unaware,
		Unheard: unheard,
	}
}

// RosterConflict is a node whose roster differs from this node's, now or in the future. The roster whose final change is
// later counts as newer, so all nodes, including the outdated one, agree on which node is outdated.
type RosterConflict struct {
	Address signing.Address
	Newer   consensus.Round // the node's final change, if its roster is the newer one; otherwise 0
	Missed  consensus.Round // the first current or future change that the node is missing, or 0
	IsList  bool            // its GP_SIGNERS is not a file
}

func (m *Members) findConflicts(now time.Time, votes *vote) (found []RosterConflict) {
	for _, a := range slices.SortedFunc(maps.Keys(votes.others), signing.Address.Compare) {
		view := votes.others[a]
		if votes.own.agreesAlways(view) {
			continue
		}
		conflict := RosterConflict{Address: a, Missed: m.firstUnknownChange(now, votes, view), IsList: !view.dated}
		if view.lastChange > votes.own.lastChange {
			conflict.Newer = view.lastChange
		}
		found = append(found, conflict)
	}
	return found
}

// firstUnknownChange returns the first current or future change that the other node is missing, or 0.
func (m *Members) firstUnknownChange(now time.Time, votes *vote, other *rosterView) consensus.Round {
	if !votes.own.dated {
		return 0
	}
	periods := m.policy.Members().PeriodsFrom(m.policy.RoundAt(now).Start())
	if votes.own.agreesSoFar(other) {
		periods = periods[1:]
	}
	for i := range periods {
		if round := m.firstRound(&periods[i]); round > other.lastChange {
			return round
		}
	}
	return 0
}
