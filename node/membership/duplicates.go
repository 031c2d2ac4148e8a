package membership

import (
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// A run is the lifetime of one process, identified by the start time in its status heartbeats. Two runs with
// the same key normally follow each other. If they overlap, the key is in use twice (rule 8.8).

// duplicateIntervals is how long a duplicate is reported after its last heartbeat. The two copies disrupt
// each other's connections, so their heartbeats arrive irregularly.
const duplicateIntervals = 4

// isOtherRun reports whether h is a current heartbeat, and not a replay, from a different run than its
// signer's latest one.
func (m *Members) isOtherRun(now time.Time, h *heartbeat) bool {
	last, other := m.lastHeartbeat(h.Signer), m.otherRuns[h.Signer]
	return last != nil && !last.started().Equal(h.started()) && m.alive(now, h) &&
		(other == nil || h.Clock.After(other.Clock))
}

// overlapping returns the latest heartbeats of two overlapping runs with a key, or nil.
func (m *Members) overlapping(now time.Time, a signing.Address) []*heartbeat {
	last, other := m.lastHeartbeat(a), m.otherRuns[a]
	if last == nil || other == nil || now.Sub(other.arrived).Abs() > duplicateIntervals*m.interval() {
		return nil
	}
	// The senders' clocks alone would mistake a clock correction for an overlap, and the arrival times alone a
	// delayed message.
	overlaps := func(x, y *heartbeat) bool {
		arrivedLater := a == m.self || !x.arrived.Before(y.firstArrived)
		return arrivedLater && x.Clock.Sub(y.started()) > max(m.policy.ClockSkew, MinSkew)
	}
	if !overlaps(last, other) || !overlaps(other, last) {
		return nil
	}
	return []*heartbeat{last, other}
}

// Duplicate is a key that two nodes are running with.
type Duplicate struct {
	Address signing.Address
	Started [2]time.Time // if this node is one of the two, it comes first
}

func (m *Members) findDuplicates(now time.Time) (found []Duplicate) {
	for _, a := range slices.SortedFunc(maps.Keys(m.otherRuns), signing.Address.Compare) {
		if runs := m.overlapping(now, a); runs != nil {
			found = append(found, Duplicate{Address: a, Started: [2]time.Time{runs[0].started(), runs[1].started()}})
		}
	}
	return found
}

// Duplicate takes a message that was passed to Receive. If another node is running with the same key, it
// returns that node's latest status heartbeat, and otherwise nil.
func (m *Members) Duplicate(now time.Time, data []byte) []byte {
	message, err := consensus.ReadHeartbeat(m.domain, data)
	if err != nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, h := range m.overlapping(now, message.Signer) {
		if h.Status.GetStart() != message.Status.GetStart() {
			return h.data
		}
	}
	return nil
}
