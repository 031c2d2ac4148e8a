package members

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

const (
	// maxProblems bounds the problems that are tracked. Further ones are left out.
	maxProblems = 256
	// fullMesh is the size of a roster up to which all members are connected to each other.
	fullMesh = 192
	// minSkew is how far apart clocks may be even with a smaller GP_CLOCKSKEW: heartbeats take time to
	// arrive.
	minSkew = 2 * time.Second
	// minMissing is how many observations a member must miss before that can be a problem.
	minMissing = 4
)

// Problem is something that is wrong with the network, in plain words.
type Problem struct {
	Kind    Kind              `json:"kind"`
	Members []signing.Address `json:"members"` // one or two; a peer that can't take part may be no member
	Text    string            `json:"text"`
	Since   consensus.Time    `json:"since"` // when it was first seen
}

// Kind is a kind of problem. The list is closed.
type Kind string

// The kinds of problems.
const (
	Silent       Kind = "silent"        // a member of the roster is not heard of
	Disconnected Kind = "not_connected" // two members are not connected to each other
	WrongClock   Kind = "clock"         // a clock is further from the median than GP_CLOCKSKEW
	Settings     Kind = "settings"      // a setting that must agree does not
	Version      Kind = "version"       // a member runs another version of the program
	Protocol     Kind = "protocol"      // a peer speaks another version of the protocol, so it can't take part
	Store        Kind = "store"         // most members share a price store, this one has another
	Receives     Kind = "receives"      // fewer observations of one member reach another one than the rest
	OtherRoster  Kind = "roster"        // a member lacks a change of the roster, or has another roster
)

// Kinds returns all kinds.
func Kinds() []Kind {
	return []Kind{Silent, Disconnected, WrongClock, Settings, Version, Protocol, Store, Receives, OtherRoster}
}

// problemKey identifies a problem over time, while its text may change.
type problemKey struct {
	kind   Kind
	member signing.Address
	other  signing.Address // zero if the problem is about one member
}

// findings has the text of each current problem, at most maxProblems.
type findings map[problemKey]string

// add adds a problem of one member.
func (f findings) add(kind Kind, member signing.Address, format string, args ...any) {
	f.addBetween(kind, member, signing.Address{}, format, args...)
}

// addBetween adds a problem between two members.
func (f findings) addBetween(kind Kind, member, other signing.Address, format string, args ...any) {
	if len(f) < maxProblems {
		f[problemKey{kind: kind, member: member, other: other}] = fmt.Sprintf(format, args...)
	}
}

// findProblems runs all checks. Their order is fixed, so that maxProblems always cuts off the same problems.
func (m *Members) findProblems(n *Network, rosters *vote) findings {
	found := findings{}
	if !n.Roster.Left.IsZero() { // a former member is disconnected, so it can tell nothing
		return found
	}
	m.checkForeign(found)
	m.checkRosters(found, n.Time.Time, rosters)
	store := commonStore(n.Members)
	expectMesh := !m.policy.Open() && len(n.Members) <= fullMesh
	for i := range n.Members {
		m.checkMember(found, n, &n.Members[i], store)
		if expectMesh {
			m.checkConnections(found, n, rosters, i)
			checkReception(found, n, i)
		}
	}
	if n.Roster.Outvoted { // the members that it misses may have left
		maps.DeleteFunc(found, func(key problemKey, _ string) bool { return key.kind == Silent })
	}
	return found
}

// checkForeign adds the peers that can't take part. They need not be members: bootstrap nodes and the
// strangers of an open network count too.
func (m *Members) checkForeign(found findings) {
	for _, a := range slices.SortedFunc(maps.Keys(m.foreign), signing.Address.Compare) {
		kind := Protocol
		if m.foreign[a].OtherNetwork {
			kind = Settings
		}
		found.add(kind, a, "%s", m.foreign[a].Text)
	}
}

// commonStore returns the price store that a majority of the alive members share, and at least two. It is
// empty if there is none.
func commonStore(list []Member) string {
	shares := map[string]int{}
	known := 0
	for i := range list {
		if list[i].Store != "" && list[i].Alive {
			shares[list[i].Store]++
			known++
		}
	}
	for id, count := range shares {
		if count >= 2 && 2*count > known {
			return id
		}
	}
	return ""
}

// checkMember adds the problems of a single member. store is the result of commonStore.
func (m *Members) checkMember(found findings, n *Network, member *Member, store string) {
	a := member.Address
	if _, foreign := m.foreign[a]; foreign {
		return // that explains its silence, and its last heartbeat may be out of date
	}
	h := m.lastHeartbeat(a)
	if h == nil {
		if a != m.self {
			found.add(Silent, a, "%s has not been heard of since this node's start", a.Short())
		}
		return
	}
	if a != m.self && !m.arrivedLately(n.Time.Time, h) {
		if !m.policy.Open() { // members of an open network are free to leave
			lastHeard := input.FormatClock(h.arrived)
			found.add(Silent, a, "%s was last heard of at %s", a.Short(), lastHeard)
		}
		return // its last heartbeat may be out of date
	}
	m.checkClock(found, h, n.Clock)
	m.checkSetup(found, member, store)
}

// checkClock compares the clock in a heartbeat with the median of the clocks.
func (m *Members) checkClock(found findings, h *heartbeat, own Clock) {
	if own.Offset == nil {
		return
	}
	offset := h.clockOffset() + time.Duration(*own.Offset)*time.Millisecond
	if offset.Abs() <= max(m.policy.ClockSkew, minSkew) {
		return
	}
	direction := "behind"
	if offset > 0 {
		direction = "ahead of"
	}
	found.add(WrongClock, h.Signer, "the clock of %s is %s %s the others'",
		h.Signer.Short(), offset.Abs().Round(100*time.Millisecond), direction)
}

// checkSetup checks a member's settings, version and price store.
func (m *Members) checkSetup(found findings, member *Member, store string) {
	a := member.Address
	if len(member.Differs) > 0 {
		found.add(Settings, a, "%s has other settings: %s", a.Short(), strings.Join(member.Differs, "; "))
	}
	if m.own != nil {
		ownVersion := m.own.Status.GetVersion()
		if member.Version != printable(ownVersion) {
			found.add(Version, a, "%s runs version %s, this node %s", a.Short(), member.Version, ownVersion)
		}
	}
	if store != "" && member.Store != "" && member.Store != store {
		found.add(Store, a, "%s writes to another price store than most members", a.Short())
	}
}

// checkConnections checks that member i is connected to each member before it. Both must say so.
func (m *Members) checkConnections(found findings, n *Network, rosters *vote, i int) {
	reports := func(member *Member) bool {
		h := m.lastHeartbeat(member.Address) // this node is alive even before its first one
		return member.Alive && h != nil && rosters.listsSameMembers(h.Status)
	}
	second := &n.Members[i]
	if !reports(second) {
		return
	}
	for j := range i {
		first := &n.Members[j]
		connected := slices.Contains(first.ConnectedTo, i) && slices.Contains(second.ConnectedTo, j)
		if !connected && reports(first) {
			found.addBetween(Disconnected, first.Address, second.Address,
				"%s and %s are not connected to each other", first.Address.Short(), second.Address.Short())
		}
	}
}

// checkReception adds the members that get less than half as many observations of member i as most do.
func checkReception(found findings, n *Network, i int) {
	rates, median := n.Reception(i)
	if len(rates) < 3 { // two receivers have no majority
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
		if 2*rate < median && missing >= minMissing {
			found.addBetween(Receives, receiver.Address, observer,
				"%s receives %.0f %% of the observations of %s",
				receiver.Address.Short(), 100*rate/median, observer.Short())
		}
	}
}

// updateFirstSeen dates the new problems and forgets those that are over.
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

// lastingProblems returns the problems that have outlasted their grace period, the oldest first.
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
			Kind:    key.kind,
			Members: members,
			Text:    text,
			Since:   consensus.Time{Time: since},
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

// gracePeriod returns how long a problem must last before it is reported.
func (m *Members) gracePeriod(key problemKey) time.Duration {
	neverHeard := key.kind == Silent && m.heard[key.member] == nil
	switch {
	case key.kind == Protocol: // known without a heartbeat
		return 0
	case key.kind == Disconnected, neverHeard: // a member that has stopped counts as alive for this long
		return aliveIntervals * m.interval()
	default: // heartbeats cross, and a single one may be lost
		return m.interval()
	}
}
