package membership

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// A heartbeat's timestamp minus its arrival time is a reading of its signer's clock. A faulty member can add wrong
// readings by passing heartbeats on at the wrong time, so the one nearest to zero counts (rule 8.9).
//
// Delay can only make a clock seem behind, so a node with too few peers can tell that its own clock is behind, but not
// that it is ahead. Replays can also mislead a node if a clock is or was wrong. A heartbeat that was signed while its
// signer's clock was ahead displaces the correct ones for up to three status intervals, and old heartbeats look
// current to a node whose clock is far behind.

const (
	// MinSkew is the floor for GP_CLOCKSKEW when comparing clocks, to allow for heartbeat latency.
	MinSkew = 2 * time.Second
	// maxReadings limits the readings kept per member.
	maxReadings = 16
)

// Clock compares this node's clock with the other members' clocks.
type Clock struct {
	// Offset is this node's clock minus the median of the other members' clocks. It is nil if too few members
	// are online or, if this node's clock is ahead, directly connected (rule 8.9).
	Offset *int64 `json:"offset"`
	// Compared is the number of other clocks.
	Compared int `json:"compared"`
}

// reading is how far a member's clock seemed to be ahead of this node's when a heartbeat arrived.
type reading struct {
	offset  time.Duration
	arrived time.Time
}

// inWindow reports whether t is so recent that an honest member's next heartbeat may not have arrived yet.
func (m *Members) inWindow(now, t time.Time) bool { return now.Sub(t).Abs() < m.interval()+MinSkew }

// noteArrival treats a member as newly connected if its heartbeats resume after a pause. They may have waited in a
// dead connection, and no copy need have overtaken them (rule 5.3).
func (m *Members) noteArrival(now time.Time, a signing.Address) {
	last := m.heard[a]
	if last == nil {
		return
	}
	if !last.connectedSince.IsZero() && !m.inWindow(now, last.anyArrived) {
		last.connectedSince = now
	}
	last.anyArrived = now
}

// addReading appends the reading of h to those of the earlier readings that are recent and nearer to zero.
func (m *Members) addReading(earlier []reading, h *heartbeat) []reading {
	kept := slices.DeleteFunc(earlier, func(r reading) bool {
		return !m.inWindow(h.arrived, r.arrived) || r.offset.Abs() >= h.clockOffset().Abs()
	})
	return append(kept[:min(len(kept), maxReadings-1)], reading{h.clockOffset(), h.arrived})
}

// trustedOffset returns how many milliseconds a member's clock is ahead of this node's, by the recent reading nearest
// to zero. It returns nil if the clock seems behind, but another member could have delayed all of those heartbeats.
func (m *Members) trustedOffset(now time.Time, h *heartbeat) *int64 {
	offset := h.clockOffset()
	if i := slices.IndexFunc(h.readings, func(r reading) bool { return m.inWindow(now, r.arrived) }); i >= 0 {
		offset = h.readings[i].offset
	}
	heardDirectly := !h.connectedSince.IsZero() && !m.inWindow(now, h.connectedSince)
	if !heardDirectly && offset < -MinSkew/2 {
		return nil
	}
	return new(offset.Milliseconds())
}

// compareClocks compares this node's clock with the median of the other members' clocks.
func (m *Members) compareClocks(now time.Time) Clock {
	var offsets []int64
	for _, h := range m.heard {
		if offset := m.trustedOffset(now, h); offset != nil && m.arrivedRecently(now, h) {
			offsets = append(offsets, *offset)
		}
	}
	if len(offsets) < max(2, m.policy.At(now).Quorum-1) {
		return Clock{Compared: len(offsets)}
	}
	slices.Sort(offsets)
	lower := offsets[(len(offsets)-1)/2]
	upper := offsets[len(offsets)/2]
	// Any value between the two is a median. The one nearest to zero avoids blaming this node in a tie.
	median := max(lower, min(upper, 0))
	return Clock{Offset: new(-median), Compared: len(offsets)}
}
