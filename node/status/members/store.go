package members

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/stagger"
)

// Writes reports whether this node writes to the given database first in the window that contains now.
// Among the live members that use the same database, the writer is the one with the lowest
// keccak256(floor(unix time / GP_FLUSHINTERVAL), address) (rule 8.2). In an open network every node writes,
// and an outvoted node never does (rule 9.5).
func (m *Members) Writes(now time.Time, store string, window time.Duration) bool {
	if m.policy.Open() { // in an open network, every node writes (rule 8.2)
		return true
	}
	own := writerHash(now, window, m.self)

	m.mu.Lock()
	defer m.mu.Unlock()
	rosters := m.countVotes(now)
	if !m.mayWrite(now, rosters) {
		return false
	}
	isMember := rosters.term.Has(m.self)
	for a := range rosters.others {
		hasTurns := rosters.term.Has(a) && !rosters.outvotes(a)
		if !hasTurns || m.heard[a].Status.GetStore() != store {
			continue
		}
		// Rule 8.2: a non-member writes first only if no member uses its database.
		if !isMember || bytes.Compare(writerHash(now, window, a), own) < 0 {
			return false
		}
	}
	return true
}

// MayWrite reports whether this node may insert rows. It may not while it is outvoted, or has just started
// and doesn't know yet whether it is (rule 9.5).
func (m *Members) MayWrite(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mayWrite(now, m.countVotes(now))
}

func (m *Members) mayWrite(now time.Time, rosters *vote) bool {
	return !rosters.outvoted() && !m.awaitsVotes(now, rosters)
}

// awaitsVotes reports whether the node has just started and may still learn that its roster file is outdated.
// It waits until more than half of the members agree with it, for at most two status intervals (rule 9.5).
func (m *Members) awaitsVotes(now time.Time, rosters *vote) bool {
	if !rosters.own.dated || m.own == nil {
		return false
	}
	justStarted := now.Sub(m.own.started()).Abs() < 2*m.interval()
	return justStarted && 2*rosters.same <= len(rosters.term.Members)
}

// WriteDelay returns how long this node waits before writing in the window that contains now. The delay is
// always less than spread.
//
// During a network partition, each side has its own writer. The delay doesn't depend on heartbeats, so the
// writers still take turns, and later writers find the first writer's rows. Two nodes can still write at once if a
// write takes longer than a gap, or if their clock difference cancels out their delays (rule 8.6).
func (m *Members) WriteDelay(now time.Time, window, spread time.Duration) time.Duration {
	members := m.policy.At(now).Members
	gap := stagger.Gap(len(members), spread)
	own := writerHash(now, window, m.self)
	if !slices.Contains(members, m.self) {
		// The number of non-members is unknown, so spread them by hash over the gap after the last member.
		share := gap * time.Duration(binary.BigEndian.Uint16(own)) / (1 << 16)
		return time.Duration(len(members))*gap + share
	}
	// Rule 8.3: wait one gap for each roster member with a lower hash, alive or not.
	var delay time.Duration
	for _, member := range members {
		if bytes.Compare(writerHash(now, window, member), own) < 0 {
			delay += gap
		}
	}
	return delay
}

// writerHash returns a writer's sort key for the window that contains now.
func writerHash(now time.Time, window time.Duration, writer signing.Address) []byte {
	number := uint64(now.Unix()) / uint64(window/time.Second)
	return crypto.Keccak256(binary.BigEndian.AppendUint64(nil, number), writer[:])
}
