// Package members describes a network's members for the API, the status page and the checks, without judging them. It may
// use the facts of package membership, but has no state and does no I/O.
package members

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/membership"
)

// maxStrangers limits the foreign peers listed in an open network, where anyone can connect with any number of keys.
const maxStrangers = 8

// Network is a snapshot of a node's view of its network. Durations are in milliseconds.
type Network struct {
	Time    consensus.Time          `json:"time"`
	Name    string                  `json:"network"`
	Self    signing.Address         `json:"self"`
	Members []Member                `json:"members"` // current members by address; if open, all nodes seen
	Roster  membership.RosterStatus `json:"roster"`
	Clock   membership.Clock        `json:"clock"`
	// Names has the display name of every named address in the roster, including former and future members.
	Names roster.Names `json:"names,omitempty"`

	Interval   time.Duration               `json:"-"` // Members.Interval
	Own        *Member                     `json:"-"` // this node, even if it is no member; nil until its first heartbeat
	Joining    []Member                    `json:"-"` // those of Roster.Next
	Foreign    []Foreign                   `json:"-"` // by address
	Duplicates []membership.Duplicate      `json:"-"` // by address
	Conflicts  []membership.RosterConflict `json:"-"` // by address
}

// Expiry returns how long a status heartbeat keeps its member alive.
func (n *Network) Expiry() time.Duration { return membership.AliveIntervals * n.Interval }

// Foreign is a gossip-price peer that can't join this network, because its protocol version or network name
// differs.
type Foreign struct {
	Address      signing.Address
	Protocol     int    // the peer's protocol version
	OtherNetwork bool   // the network name differs, so the version is irrelevant
	Text         string // a description of the mismatch
}

// Describe describes the members in a survey. foreign must be ordered oldest first.
func Describe(facts *membership.Survey, foreign ...Foreign) Network {
	if facts.Policy.Open() {
		foreign = foreign[:min(len(foreign), maxStrangers)]
	}
	s := survey{Survey: facts, foreign: foreign}
	n := Network{
		Time:       consensus.Time{Time: s.Now},
		Name:       s.Policy.Network,
		Self:       s.Self,
		Members:    s.describeAll(s.Addresses),
		Roster:     s.Roster,
		Clock:      s.Clock,
		Names:      s.Policy.Members().Names(),
		Interval:   s.Interval,
		Foreign:    slices.SortedFunc(slices.Values(foreign), func(a, b Foreign) int { return a.Address.Compare(b.Address) }),
		Duplicates: s.Duplicates,
		Conflicts:  s.Conflicts,
	}
	if _, hasSent := s.Heard[s.Self]; hasSent {
		n.Own = new(s.describe(s.Self))
	}
	if n.Roster.Next != nil {
		n.Joining = s.describeAll(n.Roster.Next.Joining)
	}
	for i := range n.Members {
		member := &n.Members[i]
		if member.Address != s.Self && !member.Connected && n.hasLostPeer(i) {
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
