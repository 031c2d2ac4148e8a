package membership

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

// This file decides whether the members need each other's forwarded messages.

// HearsAll reports whether this node's peers are exactly the other members, and none is silent or has an overdue
// status heartbeat (rule 5.2). peers lists every peer on this node's topics, and silence is how long the quietest of
// them has sent no gossip.
func (m *Members) HearsAll(now time.Time, peers []signing.Address, silence time.Duration) bool {
	term := m.policy.At(now)
	if term.Open || !term.Has(m.self) || len(peers) != len(term.Members)-1 {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.inWindow(now, now.Add(-silence)) { // a peer's heartbeats arrive only as copies, if at all
		return false
	}
	return !slices.ContainsFunc(peers, func(peer signing.Address) bool {
		h := m.heard[peer]
		return h == nil || !term.Has(peer) || !m.inWindow(now, h.arrived)
	})
}

// SaidHearsAll reports whether this node's latest status heartbeat says that it hears all members, and whether every
// member's does.
func (m *Members) SaidHearsAll() (own, all bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.saidHearsAll()
}

func (m *Members) saidHearsAll() (own, all bool) {
	needsCopies := func(a signing.Address) bool {
		h := m.lastHeartbeat(a)
		return h == nil || !h.Status.GetHearsAll()
	}
	own = !needsCopies(m.self)
	return own, own && !slices.ContainsFunc(m.term.Members, needsCopies)
}

// AllConnected reports whether the network is a full mesh: this node's peers are exactly the other members,
// and each of them reports a connection to all the others (rule 6.2). peers lists every peer on this node's
// topics.
func (m *Members) AllConnected(now time.Time, peers []signing.Address) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	rosters := m.countVotes(now)
	others := len(rosters.term.Members) - 1
	if rosters.term.Open || !rosters.term.Has(m.self) || len(peers) != others {
		return false
	}
	return !slices.ContainsFunc(peers, func(peer signing.Address) bool {
		h := m.heard[peer]
		if h == nil || !rosters.term.Has(peer) || !m.alive(now, h) {
			return true
		}
		connectedTo, _ := m.decodeLinks(h.Status, rosters)
		return len(connectedTo) < others
	})
}

// decodeLinks decodes a status's connection bits and observation counts. Both results are empty if the sender
// has a different roster, because its indexes then refer to different members.
func (m *Members) decodeLinks(status *wire.Status, rosters *vote) (connectedTo, received []int) {
	connectedTo = make([]int, 0, len(rosters.term.Members))
	received = make([]int, 0, len(rosters.term.Members))
	if m.own == nil || !rosters.listsSameMembers(status) {
		return connectedTo, received
	}
	bits := status.GetConnected()
	counts := status.GetReceived()
	for i := range rosters.term.Members {
		if i/8 < len(bits) && bits[i/8]&(1<<(i%8)) != 0 {
			connectedTo = append(connectedTo, i)
		}
		if i < len(counts) {
			received = append(received, int(counts[i]))
		}
	}
	return connectedTo, received
}
