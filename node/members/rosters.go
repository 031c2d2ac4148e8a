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

// summarizeRoster returns what heartbeats say of this node's roster with dates.
func (m *Members) summarizeRoster(now time.Time) *wire.Roster {
	dated := m.policy.Dated.Current()
	periods := dated.PeriodsFrom(m.policy.RoundAt(now).Start())
	last := &periods[len(periods)-1]
	summary := &wire.Roster{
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

// viewOf reads a status for the round of now. The status may be of an earlier round: "If the round of its
// next or its last change has come, a heartbeat stands for that change".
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

// poll is how the rosters of the alive nodes compare with this node's, at one time.
type poll struct {
	term   roster.Term // of the running round, by this node's roster
	own    *rosterView
	others map[signing.Address]*rosterView // coming members too

	// Only members of the running round vote, this node too.
	same, different int
	largerQuorum    bool // one of the different rosters needs more signatures
	smallerQuorum   bool // or fewer
}

func (m *Members) pollRosters(now time.Time) *poll {
	term := m.policy.At(now)
	p := &poll{term: term, own: m.ownView(now, term), others: map[signing.Address]*rosterView{}}
	if term.Open { // anybody could vote
		return p
	}
	if term.Has(m.self) {
		p.same++
	}
	for a, h := range m.heard {
		if m.alive(now, h) {
			p.count(a, new(viewOf(h.Status, now)))
		}
	}
	if p.same < term.Quorum {
		m.countSilentMajority(now, p)
	}
	return p
}

// countSilentMajority keeps a late node outvoted after the others have disconnected it: "If more than half of
// the members last disagreed with it and knew of a later change, they count as alive".
func (m *Members) countSilentMajority(now time.Time, p *poll) {
	newer := map[signing.Address]*rosterView{}
	for a, h := range m.heard {
		view := new(viewOf(h.Status, now))
		if p.term.Has(a) && view.lastChange > p.own.lastChange && !p.own.agreesSoFar(view) {
			newer[a] = view
		}
	}
	if 2*len(newer) <= len(p.term.Members) {
		return
	}
	for a, view := range newer {
		if p.others[a] == nil {
			p.count(a, view)
		}
	}
}

func (m *Members) ownView(now time.Time, term roster.Term) *rosterView {
	if m.policy.Dated == nil && m.own != nil {
		return new(viewOf(m.own.Status, now))
	}
	status := &wire.Status{Settings: termSettings(term)}
	if m.policy.Dated != nil {
		status.Roster = m.summarizeRoster(now)
	}
	return new(viewOf(status, now))
}

func (p *poll) count(a signing.Address, view *rosterView) {
	p.others[a] = view
	switch {
	case !p.term.Has(a):
	case p.own.agreesSoFar(view):
		p.same++
	default:
		p.different++
		p.largerQuorum = p.largerQuorum || view.quorum > p.own.quorum
		p.smallerQuorum = p.smallerQuorum || view.quorum < p.own.quorum
	}
}

// outvoted reports whether "more members that are alive disagree with it than agree, or as many and one of
// them has a larger quorum".
func (p *poll) outvoted() bool {
	return p.different > p.same || p.different == p.same && p.largerQuorum
}

// outvotes reports whether another node of the poll is outvoted by those who agree with this one.
func (p *poll) outvotes(a signing.Address) bool {
	wins := p.same > p.different || p.same == p.different && p.smallerQuorum
	return wins && !p.own.agreesSoFar(p.others[a])
}

// listsSameMembers reports whether the bits and numbers of a status stand for the members of p.term.
func (p *poll) listsSameMembers(status *wire.Status) bool {
	return status.GetSettings()[signersSetting] == p.own.signers
}
