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
)

const (
	maxProblems = 256
	// fullMesh is the size up to which all members are connected to each other.
	fullMesh = 192
	// leastSkew is how far apart clocks may be however small GP_CLOCKSKEW is: heartbeats take time to come.
	leastSkew = 2 * time.Second
	// fewMissing is how many observations less than most others a member may receive.
	fewMissing = 4
)

// issue names a problem.
type issue struct {
	kind     Kind
	one, two signing.Address // two is zero if the problem is about one member
}

// examination finds what is wrong with the network at one time.
type examination struct {
	members *Members
	network *Network
	words   []*word          // of the network's members; nil: never heard of
	found   map[issue]string // with a sentence for each; at most maxProblems
}

func (e *examination) add(kind Kind, one, two signing.Address, format string, args ...any) {
	if len(e.found) < maxProblems {
		e.found[issue{kind, one, two}] = fmt.Sprintf(format, args...)
	}
}

// examine finds all problems. store is the price store that most members share, if there is one.
func (e *examination) examine(store string) {
	e.foreign()
	mesh := !e.members.policy.Open() && len(e.words) <= fullMesh
	for i := range e.words {
		e.alone(i, store)
		for j := range e.words[:i] {
			a, b := &e.network.Members[j], &e.network.Members[i]
			if mesh && a.Alive && b.Alive && e.words[i] != nil && e.words[j] != nil && // the word of either is enough
				!(slices.Contains(a.ConnectedTo, i) && slices.Contains(b.ConnectedTo, j)) {
				e.add(Disconnected, a.Address, b.Address, "%s and %s are not connected to each other",
					a.Address.Short(), b.Address.Short())
			}
		}
		if mesh {
			e.receivers(i)
		}
	}
}

// foreign adds the peers that can't take part. Some are no members: bootstrap nodes, and strangers in an open
// network.
func (e *examination) foreign() {
	known := e.members.foreign
	for _, a := range slices.SortedFunc(maps.Keys(known), signing.Address.Compare) {
		kind := Protocol
		if known[a].OtherNetwork {
			kind = Settings
		}
		e.add(kind, a, signing.Address{}, "%s", known[a].Text)
	}
}

// alone finds what is wrong with one member by itself.
func (e *examination) alone(i int, store string) {
	x, w := &e.network.Members[i], e.words[i]
	a, name := x.Address, x.Address.Short()
	if _, foreign := e.members.foreign[a]; foreign {
		return // that is why the member is silent, and what it said last may be out of date
	}
	add := func(kind Kind, format string, args ...any) { e.add(kind, a, signing.Address{}, format, args...) }
	if a != e.members.self && !e.members.fresh(e.network.Time.Time, w) {
		if w == nil {
			add(Silent, "%s has not been heard of since this node's start", name)
		} else if !e.members.policy.Open() {
			add(Silent, "%s was last heard of at %s", name, w.at.UTC().Format(time.TimeOnly))
		}
		return // what it said last may be out of date
	}
	if w == nil {
		return
	}
	if e.network.Clock.Offset != nil {
		off := w.Clock.Sub(w.at) + time.Duration(*e.network.Clock.Offset)*time.Millisecond
		if off.Abs() > max(e.members.policy.ClockSkew, leastSkew) {
			direction := map[bool]string{true: "ahead of", false: "behind"}[off > 0]
			add(WrongClock, "the clock of %s is %s %s the others'", name, off.Abs().Round(100*time.Millisecond), direction)
		}
	}
	if len(x.Differs) > 0 {
		add(Settings, "%s has other settings: %s", name, strings.Join(x.Differs, "; "))
	}
	if e.members.own != nil && x.Version != clean(e.members.own.Status.GetVersion()) {
		add(Version, "%s runs version %s, this node %s", name, x.Version, e.members.own.Status.GetVersion())
	}
	if store != "" && x.Store != "" && x.Store != store {
		add(Store, "%s writes to another price store than most members", name)
	}
}

// receivers finds members that receive less than half as many observations of the member at a place as most do.
func (e *examination) receivers(place int) {
	rates, most := e.network.Reception(place)
	if len(rates) < 3 { // of two, nobody is most
		return
	}
	for _, i := range slices.Sorted(maps.Keys(rates)) {
		rate := rates[i]
		x, from := &e.network.Members[i], e.network.Members[place].Address
		if 2*rate < most && (most-rate)*float64(x.Rounds) >= fewMissing {
			e.add(Receives, x.Address, from, "%s receives %.0f %% of the observations of %s", x.Address.Short(),
				100*rate/most, from.Short())
		}
	}
}

// commonStore returns the price store that more than half of the members that are alive share, and at least two.
func commonStore(list []Member) string {
	shares, known := map[string]int{}, 0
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

// lasting remembers when each problem was first seen, and returns those that have lasted long enough to be reported:
// heartbeats cross, and a single one may be lost.
func (m *Members) lasting(now time.Time, found map[issue]string) []Problem {
	problems := []Problem{}
	maps.DeleteFunc(m.since, func(i issue, since time.Time) bool {
		return found[i] == "" || since.After(now) // the clock was set back
	})
	for i, text := range found {
		since, known := m.since[i]
		if !known {
			since = now
			m.since[i] = now
		}
		wait := m.interval()
		if i.kind == Disconnected || i.kind == Silent && m.heard[i.one] == nil {
			wait *= aliveIntervals // so long a member that stops counts as alive
		}
		if i.kind == Protocol { // no heartbeat is needed to know it
			wait = 0
		}
		if now.Sub(since) < wait {
			continue
		}
		p := Problem{Kind: i.kind, Members: []signing.Address{i.one}, Text: text, Since: consensus.Time{Time: since}}
		if i.two != (signing.Address{}) {
			p.Members = append(p.Members, i.two)
		}
		problems = append(problems, p)
	}
	slices.SortFunc(problems, func(a, b Problem) int {
		return cmp.Or(a.Since.Compare(b.Since.Time), cmp.Compare(a.Text, b.Text),
			slices.CompareFunc(a.Members, b.Members, signing.Address.Compare))
	})
	return problems
}
