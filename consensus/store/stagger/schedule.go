package stagger

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Members is what a node knows about the others from their status heartbeats.
type Members interface {
	// MayWrite reports whether this node may insert rows at all. It may not if its roster could be outdated.
	MayWrite(now time.Time) bool
	// Writers returns the other live members that take turns at writing to the database with the ID store.
	Writers(now time.Time, store string) []signing.Address
}

// Schedule decides when a node writes in each flush window.
type Schedule struct {
	Members
	Policy consensus.Policy
	Self   signing.Address
}

// Writes reports whether this node writes to the given database first in the window that contains now.
// Among the live members that use the same database, the writer is the one with the lowest
// keccak256(floor(unix time / GP_FLUSHINTERVAL), address). A non-member writes first only if there is no such member, and
// in an open network every node does (rule 8.2).
func (s Schedule) Writes(now time.Time, store string, window time.Duration) bool {
	if s.Policy.Open() {
		return true
	}
	own, isMember := writerHash(now, window, s.Self), s.Policy.At(now).Has(s.Self)
	comesFirst := func(other signing.Address) bool {
		return !isMember || bytes.Compare(writerHash(now, window, other), own) < 0
	}
	return s.MayWrite(now) && !slices.ContainsFunc(s.Writers(now, store), comesFirst)
}

// WriteDelay returns how long this node waits before writing in the window that contains now. The delay is
// always less than spread.
//
// During a network partition, each side has its own writer. The delay doesn't depend on heartbeats, so the
// writers still take turns, and later writers find the first writer's rows. Two nodes can still write at once if a
// write takes longer than a gap, or if their clock difference cancels out their delays (rule 8.6).
func (s Schedule) WriteDelay(now time.Time, window, spread time.Duration) time.Duration {
	members := s.Policy.At(now).Members
	gap := Gap(len(members), spread)
	own := writerHash(now, window, s.Self)
	if !slices.Contains(members, s.Self) {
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
