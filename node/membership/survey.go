package membership

import (
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Horizon is how far ahead a roster change affects the safety margin. It covers a default round. Looking further
// ahead would take the margin away for the days that operators may need to accept a change.
const Horizon = 10 * time.Minute

// Survey is what a node knows about the members at one moment.
type Survey struct {
	Now        time.Time
	Policy     *consensus.Policy
	Self       signing.Address
	Interval   time.Duration             // Members.Interval
	Addresses  []signing.Address         // the current members, sorted; in an open network, all nodes seen
	Connected  []signing.Address         // to this node
	Heard      map[signing.Address]Heard // includes this node, once it has sent a heartbeat
	Roster     RosterStatus
	Conflicts  []RosterConflict // by address
	Clock      Clock
	Duplicates []Duplicate // by address
}

// Heard is a node's latest status heartbeat, and what follows from it. It must not be modified.
type Heard struct {
	*consensus.Heartbeat
	Arrived, Started time.Time
	Alive            bool
	Disconnected     bool                        // a connection to the node has closed since
	ClockOffset      *int64                      // its clock minus this node's, in milliseconds; nil if unknown
	SharesRoster     bool                        // it counts the same signatures as this node, now and at the Horizon
	Limits           map[price.Pair]price.Limits // those that differ from this node's
	ConnectedTo      []int                       // indexes into Survey.Addresses
	Received         []int                       // parallel to Survey.Addresses, or empty
}

// Survey returns the current state. connected lists the members that are connected to this node. Survey also notes which
// connections have closed, so call it every few seconds.
func (m *Members) Survey(now time.Time, connected []signing.Address) *Survey {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noteConnections(now, connected)
	rosters := m.countVotes(now)
	s := &Survey{
		Now:        now,
		Policy:     &m.policy,
		Self:       m.self,
		Interval:   m.interval(),
		Addresses:  m.addresses(rosters.term),
		Connected:  connected,
		Heard:      map[signing.Address]Heard{},
		Roster:     m.describeRoster(now, rosters),
		Conflicts:  m.findConflicts(now, rosters),
		Clock:      m.compareClocks(now),
		Duplicates: m.findDuplicates(now),
	}
	soon := now.Add(Horizon)
	ownSoon := m.ownView(soon, m.policy.At(soon))
	for _, a := range append(slices.Collect(maps.Keys(m.heard)), m.self) {
		h := m.lastHeartbeat(a)
		if h == nil {
			continue
		}
		heard := Heard{
			Heartbeat:    h.Heartbeat,
			Arrived:      h.arrived,
			Started:      h.started(),
			Alive:        m.alive(now, h),
			Disconnected: h.disconnected,
			ClockOffset:  m.trustedOffset(now, h),
			SharesRoster: true,
			Limits:       h.limits,
		}
		if current := rosters.others[a]; current != nil { // not for this node, or in an open network
			heard.SharesRoster = rosters.own.agreesSoFar(current) && ownSoon.agreesSoFar(new(viewOf(h.Status, soon)))
		}
		heard.ConnectedTo, heard.Received = m.decodeLinks(h.Status, rosters)
		s.Heard[a] = heard
	}
	return s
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
