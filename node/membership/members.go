// Package membership tracks a network's members through their status heartbeats. It may use consensus, but does no I/O and
// reads no clock.
//
// heartbeat.go creates and receives heartbeats. Signing and storing rely on what the other files derive from each member's
// latest one: whether anyone needs forwarded messages (mesh.go), pairs' limits (limits.go), roster agreement (rosters.go),
// and who may write to the database (store.go). survey.go hands all of it to monitoring, along with the clocks (clock.go)
// and keys that are in use twice (duplicates.go). Rule numbers refer to docs/internals/protocol.md.
package membership

import (
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// Rule 8.7: each member sends a heartbeat every 15 s. Above 64 members, the interval grows in proportion.
	shortestInterval = 15 * time.Second
	manyMembers      = 64
	// AliveIntervals is how many intervals a heartbeat's clock may be from this node's for its member to be alive (rule 8.7).
	AliveIntervals = 3
	// Rule 8.7: maxForwarded heartbeats per member and interval allow for a change of hears_all and one of blocked_by.
	maxForwarded = 3
	// maxOpen limits the number of members tracked in an open network.
	maxOpen = 256
)

// Members is a node's view of the members of its network. It is safe for concurrent use.
type Members struct {
	policy consensus.Policy
	domain signing.Domain
	self   signing.Address

	// mu guards the fields below. Exported methods lock it, and unexported ones expect it to be held.
	mu        sync.Mutex
	own       *heartbeat                     // this node's latest heartbeat, or nil
	term      roster.Term                    // as of own, for methods that aren't given a time
	heard     map[signing.Address]*heartbeat // latest per admitted member; at most maxOpen in an open network
	otherRuns map[signing.Address]*heartbeat // latest with a different start time than in heard or own

	nextAnnounced int // the index in policy.Pairs of the pair whose limits are announced next
}

// heartbeat is a member's status heartbeat, plus timestamps from this node's clock.
type heartbeat struct {
	*consensus.Heartbeat
	data         []byte // the signed message; nil for this node's own
	arrived      time.Time
	firstArrived time.Time                   // when the first heartbeat with the same start time arrived
	forwarded    [2 * maxForwarded]time.Time // when the member's last heartbeats were forwarded, newest first
	disconnected bool                        // the connection to the member closed after this heartbeat arrived
	limits       map[price.Pair]price.Limits // those of this run that differ from this node's; never modified

	// For the member's clock; see clock.go.
	readings       []reading // oldest first, which is also nearest to zero first
	connectedSince time.Time // zero if the member isn't connected to this node
	anyArrived     time.Time // the latest heartbeat in the member's name, even an ignored one
}

// started returns when the process that sent the heartbeat started, by its own clock.
func (h *heartbeat) started() time.Time { return time.UnixMilli(int64(h.Status.GetStart())) }

// clockOffset returns how far the member's clock was ahead of this node's.
func (h *heartbeat) clockOffset() time.Duration { return h.Clock.Sub(h.arrived) }

// New returns a Members that has not received any status heartbeats.
func New(policy consensus.Policy, self signing.Address) *Members {
	return &Members{
		policy:    policy,
		domain:    signing.NewDomain(policy.Network),
		self:      self,
		term:      policy.In(0),
		heard:     map[signing.Address]*heartbeat{},
		otherRuns: map[signing.Address]*heartbeat{},
	}
}

// Interval returns the status interval, which is how often each member sends a status heartbeat (rule 8.7).
func (m *Members) Interval() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.interval()
}

// alive reports whether the clock in a heartbeat is close to this node's.
func (m *Members) alive(now time.Time, h *heartbeat) bool {
	return now.Sub(h.Clock).Abs() <= AliveIntervals*m.interval()
}

// arrivedRecently is like alive, but uses the arrival time, so it also works for a member with a wrong clock.
func (m *Members) arrivedRecently(now time.Time, h *heartbeat) bool {
	return now.Sub(h.arrived).Abs() <= AliveIntervals*m.interval()
}

func (m *Members) interval() time.Duration {
	members := len(m.term.Members)
	if m.policy.Open() {
		members = len(m.heard) + 1
	}
	return shortestInterval * time.Duration(max(members, manyMembers)) / manyMembers
}

// lastHeartbeat returns the last heartbeat of a member or of this node, or nil.
func (m *Members) lastHeartbeat(a signing.Address) *heartbeat {
	if a == m.self {
		return m.own
	}
	return m.heard[a]
}
