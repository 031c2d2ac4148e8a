package health

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/node/status/members"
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

// problemKey identifies a problem over time, even if its text changes.
type problemKey struct {
	kind   Kind
	member signing.Address
	other  signing.Address // zero if the problem is about one member
}

// finder looks for the problems that show in the status heartbeats.
type finder struct {
	*Snapshot
	found map[problemKey]Problem // at most maxProblems; without Since
}

// add records a problem with one member.
func (f *finder) add(kind Kind, member signing.Address, format string, args ...any) {
	f.record(Problem{Kind: kind, Members: []signing.Address{member}, Text: fmt.Sprintf(format, args...)})
}

// addBetween records a problem between two members.
func (f *finder) addBetween(kind Kind, member, other signing.Address, format string, args ...any) {
	f.record(Problem{Kind: kind, Members: []signing.Address{member, other}, Text: fmt.Sprintf(format, args...)})
}

func (f *finder) record(p Problem) {
	key := problemKey{kind: p.Kind, member: p.Members[0]}
	if len(p.Members) > 1 {
		key.other = p.Members[1]
	}
	if len(f.found) < maxProblems {
		f.found[key] = p
	}
}

// has reports whether there is a problem with one member.
func (f *finder) has(kind Kind, member signing.Address) bool {
	_, isFound := f.found[problemKey{kind: kind, member: member}]
	return isFound
}

func (f *finder) label(a signing.Address) string { return f.Network.Names.Label(a) }

// findProblems searches in a fixed order, so that maxProblems always drops the same problems.
func findProblems(s *Snapshot) *finder {
	f, n := &finder{Snapshot: s, found: map[problemKey]Problem{}}, &s.Network
	if !n.Roster.Left.IsZero() { // a former member is disconnected, so its view is meaningless
		return f
	}
	f.findForeign()
	f.findConflicts()
	f.findDuplicates()
	expectMesh := !s.Policy.Open() && len(n.Members) <= fullMesh
	for i := range n.Members {
		f.examine(&n.Members[i])
		if expectMesh {
			f.findLosses(i)
		}
	}
	if n.Roster.Outvoted { // the silent members may have left under the newer roster
		maps.DeleteFunc(f.found, func(key problemKey, _ Problem) bool { return key.kind == Silent })
	}
	return f
}

// findForeign reports foreign peers. These can include non-members: bootstrap nodes, and any peer of an open network.
func (f *finder) findForeign() {
	for _, peer := range f.Network.Foreign {
		kind := Protocol
		if peer.OtherNetwork {
			kind = Settings
		}
		f.add(kind, peer.Address, "%s", peer.Text)
	}
}

// findConflicts reports nodes with a different roster.
func (f *finder) findConflicts() {
	for _, c := range f.Network.Conflicts {
		hint := ""
		if c.IsList {
			hint = " (its GP_SIGNERS is a list, not a file)"
		}
		switch self := f.Network.Self; {
		case c.Newer != 0:
			f.add(OtherRoster, self, "%s (this node) is missing the roster change at %s, which %s has",
				f.label(self), global.RFC3339(c.Newer.Start()), f.label(c.Address))
		case c.Missed != 0:
			f.add(OtherRoster, c.Address, "%s is missing the roster change at %s%s",
				f.label(c.Address), global.RFC3339(c.Missed.Start()), hint)
		default:
			f.add(OtherRoster, c.Address, "%s has a different roster from this node%s", f.label(c.Address), hint)
		}
	}
}

func (f *finder) findDuplicates() {
	for _, d := range f.Network.Duplicates {
		a, first, second := d.Address, d.Started[0], d.Started[1]
		if a == f.Network.Self {
			f.add(DuplicateKey, a, "another node is running with the same key as this one (%s): it started at %s, "+
				"and this node at %s", f.label(a), input.FormatTime(second), input.FormatTime(first))
			continue
		}
		if first.After(second) {
			first, second = second, first
		}
		f.add(DuplicateKey, a, "%s is running twice: two nodes with the same key started at %s and %s",
			f.label(a), input.FormatTime(first), input.FormatTime(second))
	}
}

// examine reports problems with a single member.
func (f *finder) examine(m *members.Member) {
	n := &f.Network
	if slices.ContainsFunc(n.Foreign, func(peer members.Foreign) bool { return peer.Address == m.Address }) {
		return // already explains its silence, and its last heartbeat may be stale
	}
	silent := f.label(m.Address) + " is offline"
	if !m.IsOffline() {
		silent = f.label(m.Address) + " is connected, but its status heartbeats aren't arriving"
	}
	switch isOther := m.Address != n.Self; {
	case m.LastHeard.IsZero():
		if isOther {
			f.add(Silent, m.Address, "%s (not seen since this node started)", silent)
		}
	case isOther && n.Time.Sub(m.LastHeard.Time).Abs() > n.Expiry(): // by arrival, which suits a wrong clock too
		if !f.Policy.Open() { // members of an open network are free to leave
			f.add(Silent, m.Address, "%s (last seen at %s)", silent, input.FormatClock(m.LastHeard.Time))
		}
	default:
		f.examineClock(m)
		f.examineSetup(m)
		f.examineStore(m)
	}
}

// examineClock compares a member's clock with the median of the members' clocks.
func (f *finder) examineClock(m *members.Member) {
	own := f.Network.Clock
	if m.ClockOffset == nil || own.Offset == nil {
		return
	}
	offset := time.Duration(*m.ClockOffset+*own.Offset) * time.Millisecond
	if offset.Abs() <= max(f.Policy.ClockSkew, membership.MinSkew) {
		return
	}
	direction := "behind"
	if offset > 0 {
		direction = "ahead of"
	}
	f.add(WrongClock, m.Address, "%s's clock is %s %s the other members",
		f.label(m.Address), offset.Abs().Round(100*time.Millisecond), direction)
}

// examineSetup checks a member's settings and version.
func (f *finder) examineSetup(m *members.Member) {
	a := m.Address
	if len(m.Differs) > 0 {
		text := fmt.Sprintf("%s has different settings: %s", f.label(a), strings.Join(m.Differs, "; "))
		f.record(Problem{Kind: Settings, Members: []signing.Address{a}, Text: text, Settings: m.OtherSettings})
	}
	if own := f.Network.Own; own != nil && m.Version != own.Version {
		f.add(Version, a, "%s runs version %s (this node runs %s)", f.label(a), m.Version, own.Version)
	}
}

// examineStore reports another member whose database is falling behind, if no one else writes to it. Separate
// databases are not a problem in themselves, because each node keeps its own complete.
func (f *finder) examineStore(m *members.Member) {
	if m.Address == f.Network.Self || m.Store == "" {
		return // the backlog check covers this node
	}
	waited := time.Duration(m.WaitingFor) * time.Millisecond
	shares := func(other members.Member) bool { return other.Store == m.Store && other.Address != m.Address }
	if waited > f.Settle+2*f.Flush+lateStore && !slices.ContainsFunc(f.Network.Members, shares) {
		f.add(Store, m.Address, "%s has a separate database, which has been missing prices for %s",
			f.label(m.Address), waited.Round(time.Second))
	}
}

// findLosses reports members that receive member i's observations at less than half the median rate.
// A missing connection matters only then, because other members normally forward the messages.
func (f *finder) findLosses(i int) {
	n := &f.Network
	lowest, highest := math.Inf(1), 0.0
	for _, rate := range n.ReceptionRates(i) {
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
		f.addBetween(Receives, receiver.Address, observer,
			"%s receives only %.0f%% of the observations from %s",
			f.label(receiver.Address), 100*rate/median, f.label(observer))
		if n.Members[i].Alive && !slices.Contains(receiver.ConnectedTo, i) {
			first, second := n.Members[min(i, j)].Address, n.Members[max(i, j)].Address
			f.addBetween(Disconnected, first, second,
				"%s and %s are not connected to each other", f.label(first), f.label(second))
		}
	}
}

// lasting returns the problems that have outlasted their grace period, and when each current problem was first seen.
func (f *finder) lasting(seenBefore map[problemKey]time.Time) (problems []Problem, firstSeen map[problemKey]time.Time) {
	now := f.Network.Time.Time
	problems, firstSeen = []Problem{}, map[problemKey]time.Time{}
	for key, p := range f.found {
		since, isKnown := seenBefore[key]
		if !isKnown || since.After(now) { // the clock may have been set back
			since = now
		}
		firstSeen[key], p.Since.Time = since, since
		if now.Sub(since) >= f.gracePeriod(key) {
			problems = append(problems, p)
		}
	}
	return problems, firstSeen
}

// gracePeriod returns how long a problem must last before it is reported.
func (f *finder) gracePeriod(key problemKey) time.Duration {
	isUnheard := func(m members.Member) bool { return m.Address == key.member && m.LastHeard.IsZero() }
	switch {
	case key.kind == Protocol, key.kind == DuplicateKey: // these can't be caused by a late heartbeat
		return 0
	case key.kind == Hub:
		return hubGrace
	case key.kind == Disconnected, key.kind == Silent && slices.ContainsFunc(f.Network.Members, isUnheard):
		return f.Network.Expiry() // a stopped member still counts as alive for this long
	default: // heartbeats may cross in flight, or one may be lost
		return f.Network.Interval
	}
}
