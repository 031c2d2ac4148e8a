// Package members tracks the members of a network by their heartbeats. It does no I/O and has no clock: every
// call gets the time. Numbered rules are those of docs/protocol.md.
//
// heartbeat.go makes and receives heartbeats. The other files answer questions from the last heartbeat of
// each member: who writes to the price store (store.go), how the members are (network.go), who has the same
// roster (rosters.go), and what is wrong (problems.go).
package members

import (
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

const (
	// Rule 8.7: every 15 s (x members / 64 beyond 64) from each member.
	shortestInterval = 15 * time.Second
	manyMembers      = 64
	// Rule 8.7: a member is alive if its last heartbeat's clock is within three intervals of this node's.
	aliveIntervals = 3
	// maxOpen bounds the remembered members of an open network.
	maxOpen = 256
	// maxStrangers bounds the foreign peers of an open network: anybody can be one, with any number of keys.
	maxStrangers = 8
)

// Members is what a node knows of the members of its network. It is safe for concurrent use.
type Members struct {
	policy consensus.Policy
	domain signing.Domain
	self   signing.Address

	// mu guards the fields below. Exported methods lock it, and unexported ones expect it to be held.
	mu        sync.Mutex
	own       *heartbeat                     // this node's last one, or nil
	term      roster.Term                    // of the round of own; for the calls that get no time
	heard     map[signing.Address]*heartbeat // the last one of each other member; the admitted, or maxOpen
	foreign   map[signing.Address]Foreign    // from SetForeign; in an open network at most maxStrangers
	firstSeen map[problemKey]time.Time       // of each current problem; at most maxProblems
}

// heartbeat is a member's heartbeat, with times by this node's clock.
type heartbeat struct {
	*consensus.Heartbeat
	arrived  time.Time
	passedOn [2]time.Time // the last two times that a heartbeat of the member was passed on, the older first
}

// clockOffset returns how far the member's clock was ahead of this node's.
func (h *heartbeat) clockOffset() time.Duration { return h.Clock.Sub(h.arrived) }

// New returns the Members of a node that has not received a heartbeat yet.
func New(policy consensus.Policy, self signing.Address) *Members {
	return &Members{
		policy:    policy,
		domain:    signing.NewDomain(policy.Network),
		self:      self,
		term:      policy.In(0),
		heard:     map[signing.Address]*heartbeat{},
		firstSeen: map[problemKey]time.Time{},
	}
}

// Interval returns how often each member sends a heartbeat.
func (m *Members) Interval() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.interval()
}

// alive reports whether the clock in a heartbeat is close to this node's.
func (m *Members) alive(now time.Time, h *heartbeat) bool {
	return now.Sub(h.Clock).Abs() <= aliveIntervals*m.interval()
}

// arrivedLately differs from alive in that it also holds for a member with a wrong clock.
func (m *Members) arrivedLately(now time.Time, h *heartbeat) bool {
	return now.Sub(h.arrived).Abs() <= aliveIntervals*m.interval()
}

func (m *Members) interval() time.Duration {
	members := len(m.term.Members)
	if m.policy.Open() {
		members = len(m.heard) + 1
	}
	return shortestInterval * time.Duration(max(members, manyMembers)) / manyMembers
}

// Foreign is a peer that runs this program, but can't take part in the network.
type Foreign struct {
	Address      signing.Address
	Protocol     int    // the version that it speaks
	OtherNetwork bool   // it is in another network: the version is no fault
	Text         string // what is wrong, in plain words
}

// SetForeign says which peers are foreign at present, the longest known first. Network shows them as
// problems.
func (m *Members) SetForeign(list []Foreign) {
	if m.policy.Open() {
		list = list[:min(len(list), maxStrangers)]
	}
	foreign := make(map[signing.Address]Foreign, len(list))
	for _, f := range list {
		foreign[f.Address] = f
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.foreign = foreign
}
