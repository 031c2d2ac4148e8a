package members

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Writes reports whether this node writes to a price store in the window of now: "of the members that are
// alive and name the same store, the one with the lowest keccak256(floor(unix time / GP_FLUSHINTERVAL),
// address)".
func (m *Members) Writes(now time.Time, store string, window time.Duration) bool {
	if m.policy.Open() { // "as does every node of an open network"
		return true
	}
	windowNumber := uint64(now.Unix()) / uint64(window/time.Second)
	prefix := binary.BigEndian.AppendUint64(nil, windowNumber)
	rank := func(a signing.Address) []byte { return crypto.Keccak256(prefix, a[:]) }
	ownRank := rank(m.self)
	isMember := m.policy.Member(m.self)

	m.mu.Lock()
	defer m.mu.Unlock()
	for a, h := range m.heard {
		if h.Status.GetStore() != store || !m.alive(now, h) {
			continue
		}
		// "a node that is no member writes only if no member shares its store"
		if !isMember || bytes.Compare(rank(a), ownRank) < 0 {
			return false
		}
	}
	return true
}

// StoredUntil returns the last round up to which at least voices members say that they have seen all rows in
// a price store. by is the one among them that claims the least. The round is 0 if fewer members name the
// store. voices must be positive.
func (m *Members) StoredUntil(store string, voices int) (until consensus.Round, by signing.Address) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var claims []*heartbeat
	for _, h := range m.heard {
		if h.Status.GetStore() == store {
			claims = append(claims, h)
		}
	}
	if len(claims) < voices {
		return 0, signing.Address{}
	}
	slices.SortFunc(claims, func(a, b *heartbeat) int {
		highestFirst := cmp.Compare(b.Status.GetStored(), a.Status.GetStored())
		return cmp.Or(highestFirst, a.Signer.Compare(b.Signer))
	})
	least := claims[voices-1]
	return consensus.Round(least.Status.GetStored()), least.Signer
}
