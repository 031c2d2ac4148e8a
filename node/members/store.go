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

// Writes reports whether this node writes to a price store in the window of now: of the members that are
// alive and name the same store, the one with the lowest keccak256(floor(unix time / GP_FLUSHINTERVAL),
// address) (rule 8.2).
func (m *Members) Writes(now time.Time, store string, window time.Duration) bool {
	if m.policy.Open() { // as does every node of an open network (rule 8.2)
		return true
	}
	own := writerHash(now, window, m.self)

	m.mu.Lock()
	defer m.mu.Unlock()
	rosters := m.countVotes(now)
	// Rule 9.5: an outvoted node has no turn.
	if rosters.outvoted() || m.awaitsVotes(now, rosters) {
		return false
	}
	isMember := rosters.term.Has(m.self)
	for a := range rosters.others {
		hasTurns := rosters.term.Has(a) && !rosters.outvotes(a)
		if !hasTurns || m.heard[a].Status.GetStore() != store {
			continue
		}
		// Rule 8.2: a node that is no member writes only if no member shares its store.
		if !isMember || bytes.Compare(writerHash(now, window, a), own) < 0 {
			return false
		}
	}
	return true
}

// awaitsVotes reports whether a node has just started, and may yet hear that its file is out of date: until
// more than half of the members agree with it, for two intervals of heartbeats at most (rule 9.5).
func (m *Members) awaitsVotes(now time.Time, rosters *vote) bool {
	if !rosters.own.dated || m.own == nil {
		return false
	}
	started := time.UnixMilli(int64(m.own.Status.GetStart()))
	justStarted := now.Sub(started).Abs() < 2*m.interval()
	return justStarted && 2*rosters.same <= len(rosters.term.Members)
}

// maxWriteGap is the longest time between the starts of two writers. It is ample for a SELECT and an INSERT.
const maxWriteGap = 2 * time.Second

// WriteDelay returns how long this node waits before it writes in the window of now. That is less than
// spread.
//
// After a cut each part of the network has a writer. The delay depends on no heartbeat, so they start one
// after the other, and the later ones find the rows of the first.
func (m *Members) WriteDelay(now time.Time, window, spread time.Duration) time.Duration {
	members := m.policy.At(now).Members
	gap := min(maxWriteGap, spread/time.Duration(len(members)+1))
	own := writerHash(now, window, m.self)
	if !slices.Contains(members, m.self) {
		// Such nodes can't be counted, so their hashes scatter them over the gap after the last member.
		share := gap * time.Duration(binary.BigEndian.Uint16(own)) / (1 << 16)
		return time.Duration(len(members))*gap + share
	}
	// Rule 8.3: one gap for each member of the roster with a lower hash, alive or not.
	var delay time.Duration
	for _, member := range members {
		if bytes.Compare(writerHash(now, window, member), own) < 0 {
			delay += gap
		}
	}
	return delay
}

// writerHash orders the writers in the window of now.
func writerHash(now time.Time, window time.Duration, writer signing.Address) []byte {
	number := uint64(now.Unix()) / uint64(window/time.Second)
	return crypto.Keccak256(binary.BigEndian.AppendUint64(nil, number), writer[:])
}

// StoredUntil returns the last round up to which at least voices members say that they have seen all rows in
// a price store. by is the one among them that claims the least. The round is 0 if fewer members name the
// store. voices must be positive.
func (m *Members) StoredUntil(store string, voices int) (until consensus.Round, by signing.Address) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var claims []*heartbeat
	for _, h := range m.heard {
		if h.Status.GetStore() == store && m.term.Has(h.Signer) {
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
