package members

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// This file describes the next change of the roster, and names the nodes that do not know of it.

// RosterStatus is how the roster stands in the running round.
type RosterStatus struct {
	Quorum int `json:"quorum"`
	// Outvoted says that most members have another roster, so this node writes no rows.
	Outvoted bool `json:"outvoted"`
	// Left is the round after this node's last one, if it is a former member.
	Left consensus.Time `json:"left,omitzero"`
	// Next is the next change in this node's roster, or nil.
	Next *Change `json:"next_change,omitempty"`
}

// Change is a coming change of members or quorum. All lists ascend.
type Change struct {
	Round   consensus.Time    `json:"round_time"` // the first round by the new roster
	Quorum  int               `json:"quorum"`     // from then on, as Members
	Members int               `json:"members"`
	Joining []signing.Address `json:"joining"`
	Leaving []signing.Address `json:"leaving"`
	Unaware []signing.Address `json:"unaware"` // present and joining members with another roster
	Unheard []signing.Address `json:"unheard"` // those that are not alive, so nobody can tell
}

// Sentences describes the roster for people. There are none unless a change comes, or the node has left.
func (r RosterStatus) Sentences() (list []string) {
	if !r.Left.IsZero() {
		list = append(list, "This node left the network at "+global.RFC3339(r.Left.Time)+". Stop it.")
	}
	c := r.Next
	if c == nil {
		return list
	}
	list = append(list, fmt.Sprintf("From %s, %d of %d must sign.",
		global.RFC3339(c.Round.Time), c.Quorum, c.Members))
	list = appendNames(list, "Joining", c.Joining)
	list = appendNames(list, "Leaving", c.Leaving)
	list = appendNames(list, "Not aware of it", c.Unaware)
	list = appendNames(list, "Not heard of", c.Unheard)
	if len(c.Unaware)+len(c.Unheard) == 0 {
		list = append(list, "All members know of it.")
	}
	return list
}

// maxNames bounds the addresses in a sentence.
const maxNames = 16

// appendNames appends a sentence with some addresses, unless there are none.
func appendNames(sentences []string, label string, addresses []signing.Address) []string {
	if len(addresses) == 0 {
		return sentences
	}
	var names []string
	for _, a := range addresses[:min(len(addresses), maxNames)] {
		names = append(names, a.Short())
	}
	if more := len(addresses) - maxNames; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return append(sentences, label+": "+strings.Join(names, ", ")+".")
}

func (m *Members) describeRoster(now time.Time, votes *vote) RosterStatus {
	var left time.Time
	if round := m.policy.LeaveRound(m.self, now); round != 0 {
		left = round.Start()
	}
	return RosterStatus{
		Quorum:   votes.term.Quorum,
		Outvoted: votes.outvoted(),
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

// checkRosters adds the nodes with another roster. Of two rosters, the one with the later last change counts
// as the newer one. So all nodes name the same late node, and that node names itself.
func (m *Members) checkRosters(found findings, now time.Time, votes *vote) {
	for _, a := range slices.SortedFunc(maps.Keys(votes.others), signing.Address.Compare) {
		view := votes.others[a]
		if votes.own.agreesAlways(view) {
			continue
		}
		missed := m.firstUnknownChange(now, votes, view)
		switch {
		case view.lastChange > votes.own.lastChange:
			found.add(OtherRoster, m.self, "%s, this node, does not know of the change at %s; %s does",
				m.self.Short(), global.RFC3339(view.lastChange.Start()), a.Short())
		case missed != 0:
			found.add(OtherRoster, a, "%s does not know of the change at %s%s",
				a.Short(), global.RFC3339(missed.Start()), listHint(view))
		default:
			found.add(OtherRoster, a, "%s has another roster than this node%s", a.Short(), listHint(view))
		}
	}
}

// firstUnknownChange returns the running or coming change that another node lacks, or 0.
func (m *Members) firstUnknownChange(now time.Time, votes *vote, other *rosterView) consensus.Round {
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

func listHint(view *rosterView) string {
	if view.dated {
		return ""
	}
	return " (its GP_SIGNERS is a list, not a file)"
}
