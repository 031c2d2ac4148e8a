package members

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

const (
	// maxProblems limits the number of tracked problems. Any beyond it are dropped.
	maxProblems = 256
	// fullMesh is the largest roster in which all members are expected to connect to each other.
	fullMesh = 192
	// minMissing is how many observations a member must miss before it is reported.
	minMissing = 4
	// lateStore is how long a price may be overdue in another member's database before that is reported.
	lateStore = 5 * time.Minute
)

// Problem is a fault in the network, with a human-readable description.
type Problem struct {
	Kind    Kind              `json:"kind"`
	Members []signing.Address `json:"members"` // one or two addresses; a foreign peer may not be a member
	Text    string            `json:"text"`
	Since   consensus.Time    `json:"since"` // when it was first seen
	// Settings names the settings in which the member's heartbeat differs, for a problem of that kind.
	Settings []string `json:"settings,omitempty"`
}

// Kind classifies a Problem. Kinds lists all values.
type Kind string

// Problem kinds.
const (
	Silent       Kind = "silent"        // a member's status heartbeats aren't arriving
	Disconnected Kind = "not_connected" // two members are not connected, and that costs observations
	WrongClock   Kind = "clock"         // a clock is more than GP_CLOCKSKEW from the median
	Settings     Kind = "settings"      // a setting that must match differs
	Version      Kind = "version"       // a member runs a different program version
	Protocol     Kind = "protocol"      // a peer uses an incompatible protocol version
	Store        Kind = "store"         // a member's separate database is falling behind
	Receives     Kind = "receives"      // a member misses observations that the others receive
	OtherRoster  Kind = "roster"        // a member missed a roster change or has a different roster
	Outlier      Kind = "outlier"       // a member's prices keep disagreeing with the median
	Absent       Kind = "absent"        // a member is online, but its prices keep failing to arrive
	DuplicateKey Kind = "duplicate_key" // two nodes are running with the same key
	Hub          Kind = "hub"           // without this member, too few others can reach each other
)

// Kinds returns all kinds.
func Kinds() []Kind {
	return []Kind{
		Silent, Disconnected, WrongClock, Settings, Version, Protocol, Store, Receives, OtherRoster,
		Outlier, Absent, DuplicateKey, Hub,
	}
}

// problemKey identifies a problem over time, even if its text changes.
type problemKey struct {
	kind   Kind
	member signing.Address
	other  signing.Address // zero if the problem is about one member
}

// findings maps each current problem to its text. It has at most maxProblems entries.
type findings map[problemKey]string

// add records a problem with one member.
func (f findings) add(kind Kind, member signing.Address, format string, args ...any) {
	f.addBetween(kind, member, signing.Address{}, format, args...)
}

// has reports whether there is a problem with one member.
func (f findings) has(kind Kind, member signing.Address) bool {
	return f[problemKey{kind: kind, member: member}] != ""
}

// addBetween records a problem between two members.
func (f findings) addBetween(kind Kind, member, other signing.Address, format string, args ...any) {
	if len(f) < maxProblems {
		f[problemKey{kind: kind, member: member, other: other}] = fmt.Sprintf(format, args...)
	}
}

// findProblems runs all checks, in a fixed order so that maxProblems always drops the same problems.
func (m *Members) findProblems(n *Network, rosters *vote) findings {
	found := findings{}
	if !n.Roster.Left.IsZero() { // a former member is disconnected, so its view is meaningless
		return found
	}
	m.checkForeign(found)
	m.checkRosters(found, n.Time.Time, rosters)
	m.checkDuplicates(found, n.Time.Time)
	expectMesh := !m.policy.Open() && len(n.Members) <= fullMesh
	for i := range n.Members {
		m.checkMember(found, n, &n.Members[i])
		if expectMesh {
			checkReception(found, n, i)
		}
	}
	if n.Roster.Outvoted { // the silent members may have left under the newer roster
		maps.DeleteFunc(found, func(key problemKey, _ string) bool { return key.kind == Silent })
	}
	return found
}

// checkForeign reports foreign peers. These can include non-members: bootstrap nodes, and any peer of an open
// network.
func (m *Members) checkForeign(found findings) {
	for _, a := range slices.SortedFunc(maps.Keys(m.foreign), signing.Address.Compare) {
		kind := Protocol
		if m.foreign[a].OtherNetwork {
			kind = Settings
		}
		found.add(kind, a, "%s", m.foreign[a].Text)
	}
}

// checkMember reports problems with a single member.
func (m *Members) checkMember(found findings, n *Network, member *Member) {
	a := member.Address
	if _, foreign := m.foreign[a]; foreign {
		return // already explains its silence, and its last heartbeat may be stale
	}
	h := m.lastHeartbeat(a)
	silent := m.label(a) + " is offline"
	if member.Online() {
		silent = m.label(a) + " is connected, but its status heartbeats aren't arriving"
	}
	if h == nil {
		if a != m.self {
			found.add(Silent, a, "%s (not seen since this node started)", silent)
		}
		return
	}
	if a != m.self && !m.arrivedRecently(n.Time.Time, h) {
		if !m.policy.Open() { // members of an open network are free to leave
			found.add(Silent, a, "%s (last seen at %s)", silent, input.FormatClock(h.arrived))
		}
		return // its last heartbeat may be stale
	}
	m.checkClock(found, member, n.Clock)
	m.checkSetup(found, member)
	m.checkStore(found, n, member)
}

// checkClock compares a member's clock with the median of the members' clocks.
func (m *Members) checkClock(found findings, member *Member, own Clock) {
	if member.ClockOffset == nil || own.Offset == nil {
		return
	}
	offset := time.Duration(*member.ClockOffset+*own.Offset) * time.Millisecond
	if offset.Abs() <= max(m.policy.ClockSkew, minSkew) {
		return
	}
	direction := "behind"
	if offset > 0 {
		direction = "ahead of"
	}
	found.add(WrongClock, member.Address, "%s's clock is %s %s the other members",
		m.label(member.Address), offset.Abs().Round(100*time.Millisecond), direction)
}

// checkSetup checks a member's settings and version.
func (m *Members) checkSetup(found findings, member *Member) {
	a := member.Address
	if len(member.Differs) > 0 {
		found.add(Settings, a, "%s has different settings: %s", m.label(a), strings.Join(member.Differs, "; "))
	}
	if m.own != nil {
		ownVersion := m.own.Status.GetVersion()
		if member.Version != printable(ownVersion) {
			found.add(Version, a, "%s runs version %s (this node runs %s)", m.label(a), member.Version, ownVersion)
		}
	}
}

// checkStore reports another member whose database is falling behind, if no one else writes to it. Separate
// databases are not a problem in themselves, because each node keeps its own complete.
func (m *Members) checkStore(found findings, n *Network, member *Member) {
	waited := time.Duration(member.WaitingFor) * time.Millisecond
	if member.Address == m.self || member.Store == "" || m.own == nil {
		return // the backlog check covers this node
	}
	settle, _ := time.ParseDuration(m.own.Status.GetSettings()["GP_SETTLEPERIOD"])
	flush, _ := time.ParseDuration(m.own.Status.GetSettings()["GP_FLUSHINTERVAL"])
	shares := func(other Member) bool { return other.Store == member.Store && other.Address != member.Address }
	if waited > settle+2*flush+lateStore && !slices.ContainsFunc(n.Members, shares) {
		found.add(Store, member.Address, "%s has a separate database, which has been missing prices for %s",
			m.label(member.Address), waited.Round(time.Second))
	}
}

// checkReception reports members that receive member i's observations at less than half the median rate.
// A missing connection matters only then, because other members normally forward the messages.
func checkReception(found findings, n *Network, i int) {
	lowest, highest := math.Inf(1), 0.0
	for _, rate := range n.receptionRates(i) {
		lowest, highest = min(lowest, rate), max(highest, rate)
	}
	if 2*lowest >= highest { // the usual case, which needs no median
		return
	}
	rates, median := n.Reception(i)
	if len(rates) < 3 { // two receivers can't form a majority
		return
	}
	observer := n.Members[i].Address
	for j := range n.Members {
		rate, known := rates[j]
		if !known {
			continue
		}
		receiver := &n.Members[j]
		missing := (median - rate) * float64(receiver.Rounds)
		if 2*rate >= median || missing < minMissing {
			continue
		}
		found.addBetween(Receives, receiver.Address, observer,
			"%s receives only %.0f%% of the observations from %s",
			n.Names.Label(receiver.Address), 100*rate/median, n.Names.Label(observer))
		if n.Members[i].Alive && !slices.Contains(receiver.ConnectedTo, i) {
			first, second := n.Members[min(i, j)].Address, n.Members[max(i, j)].Address
			found.addBetween(Disconnected, first, second,
				"%s and %s are not connected to each other", n.Names.Label(first), n.Names.Label(second))
		}
	}
}

// updateFirstSeen timestamps new problems and forgets resolved ones.
func (m *Members) updateFirstSeen(now time.Time, found findings) {
	maps.DeleteFunc(m.firstSeen, func(key problemKey, _ time.Time) bool { return found[key] == "" })
	for key := range found {
		since, known := m.firstSeen[key]
		clockSetBack := since.After(now)
		if !known || clockSetBack {
			m.firstSeen[key] = now
		}
	}
}

// lastingProblems returns the problems that have outlasted their grace period, oldest first.
func (m *Members) lastingProblems(now time.Time, found findings) []Problem {
	problems := []Problem{}
	for key, text := range found {
		since := m.firstSeen[key]
		if now.Sub(since) < m.gracePeriod(key) {
			continue
		}
		members := []signing.Address{key.member}
		if key.other != (signing.Address{}) {
			members = append(members, key.other)
		}
		problems = append(problems, Problem{
			Kind:     key.kind,
			Members:  members,
			Text:     text,
			Since:    consensus.Time{Time: since},
			Settings: m.settingsBehind(key),
		})
	}
	slices.SortFunc(problems, func(a, b Problem) int {
		return cmp.Or(
			a.Since.Compare(b.Since.Time),
			cmp.Compare(a.Text, b.Text),
			slices.CompareFunc(a.Members, b.Members, signing.Address.Compare),
		)
	})
	return problems
}

// settingsBehind returns the names of the settings that a problem is about. A foreign peer has no current heartbeat to
// compare.
func (m *Members) settingsBehind(key problemKey) []string {
	if _, isForeign := m.foreign[key.member]; isForeign || key.kind != Settings {
		return nil
	}
	return m.differingSettings(m.lastHeartbeat(key.member))
}

// gracePeriod returns how long a problem must last before it is reported.
func (m *Members) gracePeriod(key problemKey) time.Duration {
	neverHeard := key.kind == Silent && m.heard[key.member] == nil
	switch {
	case key.kind == Protocol, key.kind == DuplicateKey: // these can't be caused by a late heartbeat
		return 0
	case key.kind == Disconnected, neverHeard: // a stopped member still counts as alive for this long
		return aliveIntervals * m.interval()
	default: // heartbeats may cross in flight, or one may be lost
		return m.interval()
	}
}
