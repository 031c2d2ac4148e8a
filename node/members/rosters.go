package members

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

// This file compares the rosters of the members, by their heartbeats. A node that got a new file late must
// notice that: its certificates may lack the quorum of their rounds.

// The settings by which heartbeats name the members and the quorum of the running round.
const (
	signersSetting = "GP_SIGNERS"
	quorumSetting  = "GP_MINIMUMSIGNERCOUNT"
)

// termSettings returns a term in the form in which a node with a plain list names its own.
func termSettings(term roster.Term) map[string]string {
	return map[string]string{
		signersSetting: shorten(strings.Trim(fmt.Sprint(term.Members), "[]")),
		quorumSetting:  strconv.Itoa(term.Quorum),
	}
}

// summarizeRoster returns what heartbeats say of this node's roster, or nil for a plain list.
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
		next := dated.PeriodsFrom(round.Start())[0] // several dates may fall into one round
		summary.Next = next.Digest[:]
		summary.NextRound = uint64(round)
		summary.NextQuorum = uint32(next.Quorum)
	}
	return summary
}

// firstRound returns 0 for the first period, which has no date.
func (m *Members) firstRound(period *roster.Period) consensus.Round {
	if period.From.Unix() <= 0 {
		return 0
	}
	return m.policy.FirstRoundFrom(period.From)
}

// rosterView is what the roster of one node says of the running round, and of later ones.
type rosterView struct {
	signers string // as signersSetting has them; empty: not known
	quorum  int

	// Only a roster with dates has these.
	dated         bool
	running, last string          // digests of periods
	nextChange    consensus.Round // 0: none is known
	lastChange    consensus.Round
}

// viewOf reads a status for the round of now. The status may be of an earlier round: "Once the next or the
// last change of a heartbeat has begun, the receiver takes its digest as the sender's running one".
func viewOf(status *wire.Status, now time.Time) rosterView {
	summary := status.GetRoster()
	quorum, _ := strconv.Atoi(status.GetSettings()[quorumSetting]) // 0 if it names none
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

// agreesSoFar reports whether two nodes count the same signatures, up to the running round.
func (v *rosterView) agreesSoFar(other *rosterView) bool {
	switch {
	case v.dated && other.dated:
		return v.last == other.last || v.running == other.running
	case v.dated || other.dated:
		return v.signers == other.signers && v.quorum == other.quorum
	default: // plain lists are changed node by node, and compared as any other setting
		return true
	}
}

// agreesAlways reports whether two nodes count the same signatures in the coming rounds too.
func (v *rosterView) agreesAlways(other *rosterView) bool {
	if v.dated && other.dated {
		return v.last == other.last
	}
	return v.agreesSoFar(other) && v.nextChange == 0 && other.nextChange == 0
}

// vote is how the rosters of the alive nodes compare with this node's, at one time.
type vote struct {
	term   roster.Term // of the running round, by this node's roster
	own    *rosterView
	others map[signing.Address]*rosterView // coming members too

	// Only members of the running round vote, this node too.
	same, different int
	largerQuorum    bool // one of the different rosters needs more signatures
	smallerQuorum   bool // or fewer
}

func (m *Members) countVotes(now time.Time) *vote {
	term := m.policy.At(now)
	votes := &vote{term: term, own: m.ownView(now, term), others: map[signing.Address]*rosterView{}}
	if term.Open { // anybody could vote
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

// countDisconnected keeps a late node outvoted after the others have disconnected it: "If more than half of
// the members last disagreed with it and knew of a later change, they count as alive".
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

// outvoted reports whether "more members that are alive disagree with it than agree, or as many and one of
// them has a larger quorum".
func (v *vote) outvoted() bool {
	return v.different > v.same || v.different == v.same && v.largerQuorum
}

// outvotes reports whether another node of the vote is outvoted by those who agree with this one.
func (v *vote) outvotes(a signing.Address) bool {
	wins := v.same > v.different || v.same == v.different && v.smallerQuorum
	return wins && !v.own.agreesSoFar(v.others[a])
}

// listsSameMembers reports whether the bits and numbers of a status stand for the members of v.term.
func (v *vote) listsSameMembers(status *wire.Status) bool {
	return status.GetSettings()[signersSetting] == v.own.signers
}
