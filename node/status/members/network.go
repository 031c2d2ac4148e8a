package members

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// maxStrangers limits the foreign peers listed in an open network, where anyone can connect with any number of keys.
const maxStrangers = 8

// Network is a snapshot of a node's view of its network. Durations are in milliseconds.
type Network struct {
	Time    consensus.Time  `json:"time"`
	Name    string          `json:"network"`
	Self    signing.Address `json:"self"`
	Members []Member        `json:"members"` // current members by address; if open, all nodes seen
	Roster  RosterStatus    `json:"roster"`
	Clock   Clock           `json:"clock"`
	// Names has the display name of every named address in the roster, including former and future members.
	Names roster.Names `json:"names,omitempty"`

	Interval   time.Duration    `json:"-"` // Members.Interval
	Own        *Member          `json:"-"` // this node, even if it is no member; nil until its first heartbeat
	Joining    []Member         `json:"-"` // those of Roster.Next
	Foreign    []Foreign        `json:"-"` // by address
	Duplicates []Duplicate      `json:"-"` // by address
	Conflicts  []RosterConflict `json:"-"` // by address
}

// Expiry returns how long a status heartbeat keeps its member alive.
func (n *Network) Expiry() time.Duration { return aliveIntervals * n.Interval }

// Foreign is a gossip-price peer that can't join this network, because its protocol version or network name
// differs.
type Foreign struct {
	Address      signing.Address
	Protocol     int    // the peer's protocol version
	OtherNetwork bool   // the network name differs, so the version is irrelevant
	Text         string // a description of the mismatch
}

// Network describes the members. connected lists those that are connected to this node, and foreign must be ordered
// oldest first. Network also notes which connections have closed, so call it every few seconds.
func (m *Members) Network(now time.Time, connected []signing.Address, foreign ...Foreign) Network {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noteConnections(now, connected)
	if m.policy.Open() {
		foreign = foreign[:min(len(foreign), maxStrangers)]
	}
	s := survey{Members: m, now: now, connected: connected, foreign: foreign, rosters: m.countVotes(now)}
	s.ownSoon = m.ownView(now.Add(Horizon), m.policy.At(now.Add(Horizon)))
	n := Network{
		Time:       consensus.Time{Time: now},
		Name:       m.policy.Network,
		Self:       m.self,
		Members:    s.describeAll(m.addresses(s.rosters.term)),
		Roster:     m.describeRoster(now, s.rosters),
		Clock:      m.compareClocks(now),
		Names:      m.policy.Members().Names(),
		Interval:   m.interval(),
		Foreign:    slices.SortedFunc(slices.Values(foreign), func(a, b Foreign) int { return a.Address.Compare(b.Address) }),
		Duplicates: m.findDuplicates(now),
		Conflicts:  m.findConflicts(now, s.rosters),
	}
	if m.own != nil {
		n.Own = new(s.describe(m.self))
	}
	if n.Roster.Next != nil {
		n.Joining = s.describeAll(n.Roster.Next.Joining)
	}
	for i := range n.Members {
		member := &n.Members[i]
		if member.Address != m.self && !member.Connected && n.hasLostPeer(i) {
			member.LostConnection = true
		}
	}
	return n
}

// hasLostPeer reports whether a connection in the last heartbeat of member i has closed since, according to its other
// end. That is the first sign that a member has stopped, for a node that had no connection to it.
func (n *Network) hasLostPeer(i int) bool {
	member := &n.Members[i]
	return slices.ContainsFunc(member.ConnectedTo, func(k int) bool {
		peer := &n.Members[k]
		isNewer := peer.LastHeard.After(member.LastHeard.Time)
		return isNewer && len(peer.ConnectedTo) > 0 && !slices.Contains(peer.ConnectedTo, i)
	})
}

// addresses returns the members to list, in ascending order.
func (m *Members) addresses(term roster.Term) []signing.Address {
	if !term.Open {
		return term.Members
	}
	addresses := append(slices.Collect(maps.Keys(m.heard)), m.self)
	slices.SortFunc(addresses, signing.Address.Compare)
	return addresses
}

// noteConnections records which members have connected or disconnected.
func (m *Members) noteConnections(now time.Time, connected []signing.Address) {
	for _, h := range m.heard {
		isConnected, wasConnected := slices.Contains(connected, h.Signer), !h.connectedSince.IsZero()
		switch {
		case isConnected && !wasConnected:
			h.connectedSince = now
		case wasConnected && !isConnected:
			h.connectedSince, h.disconnected = time.Time{}, true
		}
	}
}

// Reception reports how well the observations of Members[from] reach the other members. rates maps each
// receiver's index in Members to the observations it receives per round, and most is the median rate. Members
// without recent data are omitted.
func (n *Network) Reception(from int) (rates map[int]float64, most float64) {
	rates = maps.Collect(n.ReceptionRates(from))
	if len(rates) > 0 {
		most = slices.Sorted(maps.Values(rates))[len(rates)/2]
	}
	return rates, most
}

// ReceptionRates yields the rates of Reception, in the order of Members.
func (n *Network) ReceptionRates(from int) iter.Seq2[int, float64] {
	return func(yield func(int, float64) bool) {
		for to := range n.Members {
			m := &n.Members[to]
			hasData := m.Alive && m.Rounds > 0 && from < len(m.Received)
			if to != from && hasData && !yield(to, float64(m.Received[from])/float64(m.Rounds)) {
				return
			}
		}
	}
}

// OtherProtocol returns a member's protocol version if it has none in common with this node. It returns 0 if
// they share a version or if the versions are unknown.
func (n *Network) OtherProtocol(a signing.Address) uint32 {
	var own, theirs []uint32
	for i := range n.Members {
		switch n.Members[i].Address {
		case n.Self:
			own = n.Members[i].Protocols
		case a:
			theirs = n.Members[i].Protocols
		}
	}
	common := func(version uint32) bool { return slices.Contains(own, version) }
	if len(own) == 0 || len(theirs) == 0 || slices.ContainsFunc(theirs, common) {
		return 0
	}
	return theirs[0]
}
