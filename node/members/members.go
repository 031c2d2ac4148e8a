// Package members knows who is in the network and how they are, by their heartbeats. It does no I/O and has no clock:
// every call gets the time. Comments in quotation marks quote docs/protocol.md.
package members

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
)

const (
	// "every 15 s (x members / 64 beyond 64) from each member"
	shortestInterval = 15 * time.Second
	manyMembers      = 64
	// "A member is alive if its last heartbeat's clock is within three intervals of this node's."
	aliveIntervals = 3
	// maxOpen bounds the members of an open network that are held.
	maxOpen = 256
	// maxText bounds values of settings, and what is shown of a member's own words, in bytes. Longer values of settings
	// are hashed.
	maxText = 64
	// maxProtocols bounds the versions of the protocol that are shown of a member.
	maxProtocols = 8
	// maxStrangers bounds the foreign peers of an open network: anybody can be one, with any number of keys.
	maxStrangers = 8
)

// Members is what a node knows of the members of its network. It is safe for concurrent use.
type Members struct {
	policy consensus.Policy
	domain signing.Domain
	self   signing.Address

	mu    sync.Mutex                // guards what follows
	heard map[signing.Address]*word // at most the roster, or maxOpen
	own   *word                     // nil before the first heartbeat
	since map[issue]time.Time       // when each present problem was first seen; at most maxProblems

	foreign map[signing.Address]Foreign // what SetForeign was told; of an open network at most maxStrangers
}

// word is the last heartbeat of a member.
type word struct {
	*consensus.Heartbeat
	at     time.Time    // when it came, by this node's clock
	passed [2]time.Time // when heartbeats of the member were passed on last, the older one first
}

// New returns the Members of a node that has heard of nobody yet.
func New(policy consensus.Policy, self signing.Address) *Members {
	return &Members{
		policy: policy, domain: signing.NewDomain(policy.Network), self: self,
		heard: map[signing.Address]*word{}, since: map[issue]time.Time{},
	}
}

// Interval returns how often each member sends a heartbeat.
func (m *Members) Interval() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.interval()
}

func (m *Members) interval() time.Duration {
	members := len(m.policy.Roster)
	if m.policy.Open() {
		members = len(m.heard) + 1
	}
	return shortestInterval * time.Duration(max(members, manyMembers)) / manyMembers
}

func (m *Members) alive(now time.Time, w *word) bool {
	return now.Sub(w.Clock).Abs() <= aliveIntervals*m.interval()
}

func ignored(why string) error { return fmt.Errorf("%w: %s", consensus.ErrIgnored, why) }

// Receive takes a message of the topic heartbeats. A nil error says to pass it on; others wrap consensus.ErrRejected or
// consensus.ErrIgnored.
func (m *Members) Receive(now time.Time, data []byte) error {
	h, err := consensus.ReadHeartbeat(m.domain, data)
	if err != nil {
		return err
	}
	if h.Signer == m.self || !m.policy.Member(h.Signer) {
		return ignored("heartbeat of a non-member")
	}
	w := &word{Heartbeat: h, at: now}
	m.mu.Lock()
	takes := m.takes(now, w)
	m.mu.Unlock()
	if !takes {
		return ignored("old heartbeat")
	}
	if err := h.Verify(); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.takes(now, w) { // a newer one came while this one was verified
		return ignored("old heartbeat")
	}
	if last := m.heard[h.Signer]; last != nil {
		w.passed = last.passed
	} else if m.full() {
		delete(m.heard, m.longestSilent(now).Signer)
	}
	m.heard[h.Signer] = w
	// "It is passed on if it is alive, two an interval."
	if !m.alive(now, w) || now.Sub(w.passed[0]).Abs() < m.interval() {
		return ignored("heartbeat by a wrong clock, or the third of an interval")
	}
	w.passed = [2]time.Time{w.passed[1], now}
	return nil
}

// takes reports whether a heartbeat replaces the last one of its signer.
func (m *Members) takes(now time.Time, w *word) bool {
	last := m.heard[w.Signer]
	if last != nil {
		// "A heartbeat replaces the last one of its signer if its clock is later, or if it is alive and the last one is not"
		return w.Clock.After(last.Clock) || m.alive(now, w) && !m.alive(now, last)
	}
	return !m.full() || m.longestSilent(now) != nil
}

// full reports whether a new member needs the place of another one.
func (m *Members) full() bool { return m.policy.Open() && len(m.heard) >= maxOpen }

// longestSilent returns the first received of the heartbeats that are not alive, or nil if all are alive.
func (m *Members) longestSilent(now time.Time) *word {
	var oldest *word
	for _, w := range m.heard {
		if m.alive(now, w) {
			continue
		}
		if oldest == nil || cmp.Or(w.at.Compare(oldest.at), w.Signer.Compare(oldest.Signer)) < 0 {
			oldest = w
		}
	}
	return oldest
}

// Own is what a node says of itself in its heartbeats.
type Own struct {
	Started      time.Time
	Version      string
	Settings     map[string]string       // those that must agree, by name
	Waiting      int                     // prices that wait to be stored
	WaitingSince time.Time               // when the oldest of them was signed
	Connected    []signing.Address       // members with a connection to this node
	Rounds       int                     // of the last 16 rounds, how many this node ran
	Received     map[signing.Address]int // observations that came in them
	Store        string                  // the price store's ID; empty: not known
	StoredUntil  consensus.Round         // the last round up to which it has seen all its prices there; 0: none
}

// Heartbeat returns the message in which a node says how it is. Nobody takes that of a non-member.
func (m *Members) Heartbeat(now time.Time, key signing.Key, own *Own) ([]byte, error) {
	status := &wire.Status{
		Start: uint64(own.Started.UnixMilli()), Version: own.Version, Settings: map[string]string{},
		Waiting: uint64(own.Waiting), Rounds: uint64(own.Rounds), Store: own.Store, Stored: uint64(own.StoredUntil),
		Connected: make([]byte, (len(m.policy.Roster)+7)/8), Protocols: ownProtocols(),
	}
	if own.Waiting > 0 {
		status.WaitingSince = uint64(own.WaitingSince.UnixMilli())
	}
	for name, value := range own.Settings { // "as text or its keccak256 if longer than 64 bytes"
		if len(value) > maxText {
			value = signing.Digest(crypto.Keccak256Hash([]byte(value))).String()
		}
		status.Settings[name] = value
	}
	for place, a := range m.policy.Roster { // "a bit (lowest first) and [..] a number for each member, by address"
		if slices.Contains(own.Connected, a) {
			status.Connected[place/8] |= 1 << (place % 8)
		}
		status.Received = append(status.Received, uint32(own.Received[a]))
	}
	data, err := consensus.NewHeartbeat(m.domain, key, now, status)
	if err != nil {
		return nil, fmt.Errorf("sign heartbeat: %w", err)
	}
	h := &consensus.Heartbeat{Signer: m.self, Clock: now.UTC().Truncate(time.Millisecond), Status: status}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own = &word{Heartbeat: h, at: now}
	return data, nil
}

// ownProtocols returns the versions of the protocol that this program speaks.
func ownProtocols() []uint32 {
	version, _ := strconv.ParseUint(global.Version, 10, 32) // a number
	return []uint32{uint32(version)}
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

// Writes reports whether this node writes to a price store in the window of now: "of the members that are alive and
// name the same store, the one with the lowest keccak256(floor(unix time / GP_FLUSHINTERVAL), address)".
func (m *Members) Writes(now time.Time, store string, window time.Duration) bool {
	if m.policy.Open() { // "as does every node of an open network"
		return true
	}
	number := binary.BigEndian.AppendUint64(nil, uint64(now.Unix())/uint64(window/time.Second))
	turn := func(a signing.Address) []byte { return crypto.Keccak256(number, a[:]) }
	own, member := turn(m.self), m.policy.Member(m.self)
	m.mu.Lock()
	defer m.mu.Unlock()
	for a, w := range m.heard {
		if w.Status.GetStore() != store || !m.alive(now, w) {
			continue
		}
		// "a node that is no member writes only if no member shares its store"
		if !member || bytes.Compare(turn(a), own) < 0 {
			return false
		}
	}
	return true
}

// StoredUntil returns the last round up to which so many members say that they have seen all rows in a price store, and the
// one of them who says the least. Without them the round is 0.
func (m *Members) StoredUntil(store string, voices int) (until consensus.Round, by signing.Address) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var members []signing.Address
	for a, w := range m.heard {
		if w.Status.GetStore() == store {
			members = append(members, a)
		}
	}
	if len(members) < voices {
		return 0, signing.Address{}
	}
	slices.SortFunc(members, func(a, b signing.Address) int {
		return cmp.Or(cmp.Compare(m.heard[b].Status.GetStored(), m.heard[a].Status.GetStored()), a.Compare(b))
	})
	by = members[voices-1]
	return consensus.Round(m.heard[by].Status.GetStored()), by
}

// clean makes a member's own words safe to print.
func clean(s string) string {
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, s[:min(len(s), maxText+2)]) // a hash has 66 digits
}
