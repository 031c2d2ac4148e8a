package members

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
)

// The heartbeat settings that carry the current round's members and quorum.
const (
	signersSetting = "GP_SIGNERS"
	quorumSetting  = "GP_MINIMUMSIGNERCOUNT"
)

// termSettings formats a term the way a node with a plain GP_SIGNERS list reports its settings.
func termSettings(term roster.Term) map[string]string {
	return map[string]string{
		signersSetting: shorten(strings.Trim(fmt.Sprint(term.Members), "[]")),
		quorumSetting:  strconv.Itoa(term.Quorum),
	}
}

// summarizeRoster returns the roster summary for this node's heartbeats, or nil for a plain list.
func (m *Members) summarizeRoster(now time.Time) *wire.RosterSummary {
	dated := m.policy.Members()
	if !dated.Dated() {
		return nil
	}
	periods := dated.PeriodsFrom(m.policy.RoundAt(now).Start())
	last := &periods[len(periods)-1]
	summary := &wire.RosterSummary{
		Running:   periods[0].Digest[:],
		Last:      last.Digest[:],
		LastRound: uint64(m.firstRound(last)),
	}
	if len(periods) > 1 {
		round := m.firstRound(&periods[1])
		next := dated.PeriodsFrom(round.Start())[0] // several changes may fall in the same round
		summary.Next = next.Digest[:]
		summary.NextRound = uint64(round)
		summary.NextQuorum = uint32(next.Quorum)
	}
	return summary
}

// firstRound returns the first round of a period, or 0 for the initial period, which has no start date.
func (m *Members) firstRound(period *roster.Period) consensus.Round {
	if period.From.Unix() <= 0 {
		return 0
	}
	return m.policy.FirstRoundFrom(period.From)
}

// rosterView is one node's roster for the current and future rounds.
type rosterView struct {
	signers string // the value of signersSetting; empty if unknown
	quorum  int

	// These fields are set only for a roster file.
	dated         bool
	running, last string          // digests of the current and final periods
	nextChange    consensus.Round // 0 if no change is scheduled
	lastChange    consensus.Round
}

// viewOf interprets a status as of now. The status may be from an earlier round: if its next or final change
// has since taken effect, that change's digest becomes the sender's current one (rule 9.4).
func viewOf(status *wire.Status, now time.Time) rosterView {
	summary := status.GetRoster()
	quorum, _ := strconv.Atoi(status.GetSettings()[quorumSetting]) // 0 if absent
	v := rosterView{
		signers:    status.GetSettings()[signersSetting],
		quorum:     quorum,
		dated:      summary != nil,
		running:    string(summary.GetRunning()),
		last:       string(summary.GetLast()),
		nextChange: consensus.Round(summary.GetNextRound()),
		lastChange: consensus.Round(summary.GetLastRound()),
	}
	if v.nextChange != 0 && !now.Before(v.nextChange.Start()) {
		v.signers = ""
		v.quorum = int(summary.GetNextQuorum())
		v.running = string(summary.GetNext())
		v.nextChange = 0
		if !now.Before(v.lastChange.Start()) {
			v.running = v.last
		}
	}
	return v
}

// agreesSoFar reports whether two nodes count the same signatures up to the current round.
func (v *rosterView) agreesSoFar(other *rosterView) bool {
	switch {
	case v.dated && other.dated:
		return v.last == other.last || v.running == other.running
	case v.dated || other.dated:
		return v.signers == other.signers && v.quorum == other.quorum
	default: // plain lists are updated node by node, and compared like any other setting
		return true
	}
}

// agreesAlways reports whether two nodes also count the same signatures in all future rounds.
func (v *rosterView) agreesAlways(other *rosterView) bool {
	if v.dated && other.dated {
		return v.last == other.last
	}
	return v.agreesSoFar(other) && v.nextChange == 0 && other.nextChange == 0
}

// vote is a point-in-time comparison of the live nodes' rosters with this node's roster.
type vote struct {
	term   roster.Term // the current term, according to this node's roster
	own    *rosterView
	others map[signing.Address]*rosterView // includes future members

	// Only current members vote, including this node.
	same, different int
	largerQuorum    bool // a differing roster has a larger quorum
	smallerQuorum   bool // a differing roster has a smaller quorum
}

func (m *Members) countVotes(now time.Time) *vote {
	term := m.policy.At(now)
	votes := &vote{term: term, own: m.ownView(now, term), others: map[signing.Address]*rosterView{}}
	if term.Open { // anyone could vote, so there is no vote
		return votes
	}
	if term.Has(m.self) {
		votes.same++
	}
	for a, h := range m.heard {
		if m.alive(now, h) {
			votes.count(a, new(viewOf(h.Status, now)))
		}
	}
	if votes.same < term.Quorum {
		m.countDisconnected(now, votes)
	}
	return votes
}

// countDisconnected keeps an outdated node outvoted after the others have disconnected it. If more than half
// of the members last reported a different roster with a later change, they are counted as if they were alive
// (rule 9.5).
func (m *Members) countDisconnected(now time.Time, votes *vote) {
	newer := map[signing.Address]*rosterView{}
	for a, h := range m.heard {
		view := new(viewOf(h.Status, now))
		if votes.term.Has(a) && view.lastChange > votes.own.lastChange && !votes.own.agreesSoFar(view) {
			newer[a] = view
		}
	}
	if 2*len(newer) <= len(votes.term.Members) {
		return
	}
	for a, view := range newer {
		if votes.others[a] == nil {
			votes.count(a, view)
		}
	}
}

func (m *Members) ownView(now time.Time, term roster.Term) *rosterView {
	summary := m.summarizeRoster(now)
	if summary == nil && m.own != nil { // a plain list never changes, so the last heartbeat describes it
		return new(viewOf(m.own.Status, now))
	}
	return new(viewOf(&wire.Status{Settings: termSettings(term), Roster: summary}, now))
}

func (v *vote) count(a signing.Address, view *rosterView) {
	v.others[a] = view
	switch {
	case !v.term.Has(a):
	case v.own.agreesSoFar(view):
		v.same++
	default:
		v.different++
		v.largerQuorum = v.largerQuorum || view.quorum > v.own.quorum
		v.smallerQuorum = v.smallerQuorum || view.quorum < v.own.quorum
	}
}

// outvoted reports whether more live members disagree with this node's roster than agree. In a tie, the node
// is outvoted if a differing roster has a larger quorum (rule 9.5).
func (v *vote) outvoted() bool {
	return v.different > v.same || v.different == v.same && v.largerQuorum
}

// outvotes reports whether node a is outvoted by the members that agree with this node.
func (v *vote) outvotes(a signing.Address) bool {
	wins := v.same > v.different || v.same == v.different && v.smallerQuorum
	return wins && !v.own.agreesSoFar(v.others[a])
}

// listsSameMembers reports whether the per-member bits and counts in a status are indexed like v.term.
func (v *vote) listsSameMembers(status *wire.Status) bool {
	return status.GetSettings()[signersSetting] == v.own.signers
}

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

// RosterSentences returns a human-readable description of the next change, and a notice if this node has left
// the network. It returns nil if neither applies.
func (n *Network) RosterSentences() (list []string) {
	r, names := n.Roster, n.Names
	if !r.Left.IsZero() {
		list = append(list, "This node left the network at "+global.RFC3339(r.Left.Time)+". You can stop it.")
	}
	c := r.Next
	if c == nil {
		return list
	}
	list = append(list, fmt.Sprintf("From %s, the quorum is %d of %d.",
		global.RFC3339(c.Round.Time), c.Quorum, c.Members))
	list = appendNames(list, names, "Joining", c.Joining)
	list = appendNames(list, names, "Leaving", c.Leaving)
	list = appendNames(list, names, "Missing this change", c.Unaware)
	list = appendNames(list, names, "Not heard from", c.Unheard)
	if len(c.Unaware)+len(c.Unheard) == 0 {
		list = append(list, "All members have this change.")
	}
	return list
}

// maxNames limits the addresses listed in one sentence.
const maxNames = 16

// appendNames appends a sentence that lists addresses, if there are any.
func appendNames(sentences []string, names roster.Names, title string, addresses []signing.Address) []string {
	if len(addresses) == 0 {
		return sentences
	}
	var labels []string
	for _, a := range addresses[:min(len(addresses), maxNames)] {
		labels = append(labels, names.Label(a))
	}
	if more := len(addresses) - maxNames; more > 0 {
		labels = append(labels, fmt.Sprintf("and %d more", more))
	}
	return append(sentences, title+": "+strings.Join(labels, ", ")+".")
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
