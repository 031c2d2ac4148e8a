package membership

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

// The heartbeat settings that carry the current round's members and quorum.
const (
	SignersSetting = "GP_SIGNERS"
	QuorumSetting  = "GP_MINIMUMSIGNERCOUNT"
)

// termSettings formats a term the way a node with a plain GP_SIGNERS list reports its settings.
func termSettings(term roster.Term) map[string]string {
	return map[string]string{
		SignersSetting: shorten(strings.Trim(fmt.Sprint(term.Members), "[]")),
		QuorumSetting:  strconv.Itoa(term.Quorum),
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
	signers string // the value of SignersSetting; empty if unknown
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
	quorum, _ := strconv.Atoi(status.GetSettings()[QuorumSetting]) // 0 if absent
	v := rosterView{
		signers:    status.GetSettings()[SignersSetting],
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
	return status.GetSettings()[SignersSetting] == v.own.signers
}
