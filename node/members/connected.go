package members

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// AllConnected reports whether "its peers are the other members, and the heartbeat of each says that it is
// connected to all others". peers are the addresses of all peers on this node's topics.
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
