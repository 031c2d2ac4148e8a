package members

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
)

// maxWriteGap is the longest time between the starts of two writers. It is ample for a SELECT and an INSERT.
const maxWriteGap = 2 * time.Second

// WriteDelay returns how long this node waits before it writes in the window of now. That is less than
// spread.
//
// After a cut each part of the network has a writer. The delay depends on no heartbeat, so they start one
// after the other, and the later ones find the rows of the first.
func (m *Members) WriteDelay(now time.Time, window, spread time.Duration) time.Duration {
	members := time.Duration(len(m.policy.Roster))
	gap := min(maxWriteGap, spread/(members+1))
	number := binary.BigEndian.AppendUint64(nil, uint64(now.Unix())/uint64(window/time.Second))
	own := crypto.Keccak256(number, m.self[:])
	if !slices.Contains(m.policy.Roster, m.self) {
		// Such nodes can't be counted, so their hashes scatter them over the gap after the last member.
		share := time.Duration(binary.BigEndian.Uint16(own))
		return members*gap + gap*share/(1<<16)
	}
	var delay time.Duration
	for _, member := range m.policy.Roster {
		if bytes.Compare(crypto.Keccak256(number, member[:]), own) < 0 {
			delay += gap
		}
	}
	return delay
}
