package members

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
)

// maxText bounds the value of a setting in a heartbeat, in bytes. Longer values are hashed.
const maxText = 64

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

// Heartbeat signs this node's status and returns the message to publish. Network shows the node by its last
// heartbeat. Other nodes ignore the heartbeat of a non-member.
func (m *Members) Heartbeat(now time.Time, key signing.Key, own *Own) ([]byte, error) {
	term := m.policy.At(now)
	status := own.status(term.Members)
	status.Roster = m.summarizeRoster(now)
	if status.GetRoster() != nil {
		// Rule 9.4: GP_SIGNERS and GP_MINIMUMSIGNERCOUNT are those of the running round.
		maps.Copy(status.GetSettings(), termSettings(term))
	}
	data, err := consensus.NewHeartbeat(m.domain, key, now, status)
	if err != nil {
		return nil, fmt.Errorf("sign heartbeat: %w", err)
	}
	sent := &consensus.Heartbeat{Signer: m.self, Clock: now.UTC().Truncate(time.Millisecond), Status: status}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own = &heartbeat{Heartbeat: sent, arrived: now}
	m.term = term
	maps.DeleteFunc(m.heard, func(a signing.Address, _ *heartbeat) bool { return !m.policy.Admits(a, now) })
	return data, nil
}

// status converts to the form that is sent.
func (o *Own) status(roster []signing.Address) *wire.Status {
	var waitingSince uint64
	if o.Waiting > 0 {
		waitingSince = uint64(o.WaitingSince.UnixMilli())
	}
	settings := map[string]string{}
	for name, value := range o.Settings {
		settings[name] = shorten(value)
	}
	// Rule 8.7: each member, in address order, has a bit in connected (lowest first) and a count in received.
	connected := make([]byte, (len(roster)+7)/8)
	received := make([]uint32, len(roster))
	for i, a := range roster {
		if slices.Contains(o.Connected, a) {
			connected[i/8] |= 1 << (i % 8)
		}
		received[i] = uint32(o.Received[a])
	}
	return &wire.Status{
		Start:        uint64(o.Started.UnixMilli()),
		Version:      o.Version,
		Protocols:    ownProtocols(),
		Settings:     settings,
		Waiting:      uint64(o.Waiting),
		WaitingSince: waitingSince,
		Connected:    connected,
		Rounds:       uint64(o.Rounds),
		Received:     received,
		Store:        o.Store,
		Stored:       uint64(o.StoredUntil),
	}
}

// shorten returns the value of a setting as text or its keccak256 if longer than 64 bytes (rule 8.7).
func shorten(value string) string {
	if len(value) <= maxText {
		return value
	}
	return signing.Digest(crypto.Keccak256Hash([]byte(value))).String()
}

// ownProtocols returns the versions of the protocol that this program speaks.
func ownProtocols() []uint32 {
	version, _ := strconv.ParseUint(global.Version, 10, 32) // a number
	return []uint32{uint32(version)}
}

// Receive checks and records a message of the heartbeats topic. It returns nil if the message should be
// passed on. Errors wrap consensus.ErrRejected or consensus.ErrIgnored.
func (m *Members) Receive(now time.Time, data []byte) error {
	message, err := consensus.ReadHeartbeat(m.domain, data)
	if err != nil {
		return err
	}
	if message.Signer == m.self || !m.policy.Admits(message.Signer, now) {
		return ignored("heartbeat of a non-member")
	}
	h := &heartbeat{Heartbeat: message, arrived: now}

	// Verifying is expensive, so it is skipped for replays and done outside the lock.
	m.mu.Lock()
	wanted := m.wants(now, h)
	m.mu.Unlock()
	if !wanted {
		return ignored("old heartbeat")
	}
	if err := h.Verify(); err != nil {
		return err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.wants(now, h) { // a newer heartbeat arrived during the verification
		return ignored("old heartbeat")
	}
	m.record(now, h)

	// Rule 8.7: it is passed on if it is alive, two an interval.
	isThird := now.Sub(h.passedOn[0]).Abs() < m.interval()
	if !m.alive(now, h) || isThird {
		return ignored("heartbeat by a wrong clock, or the third of an interval")
	}
	h.passedOn = [2]time.Time{h.passedOn[1], now}
	return nil
}

// wants reports whether a heartbeat should be recorded, provided that its signature is good.
func (m *Members) wants(now time.Time, h *heartbeat) bool {
	last := m.heard[h.Signer]
	if last == nil {
		return !m.full() || m.longestSilent(now) != nil
	}
	// Rule 8.7: a heartbeat replaces the last one of its signer if its clock is later, or if it is alive and
	// the last one is not.
	revives := m.alive(now, h) && !m.alive(now, last)
	return h.Clock.After(last.Clock) || revives
}

// record stores a wanted heartbeat. In a full open network a new member replaces the longest silent one.
func (m *Members) record(now time.Time, h *heartbeat) {
	if last := m.heard[h.Signer]; last != nil {
		h.passedOn = last.passedOn
	} else if m.full() {
		delete(m.heard, m.longestSilent(now).Signer)
	}
	m.heard[h.Signer] = h
}

// full reports whether a new member needs the place of another one.
func (m *Members) full() bool { return m.policy.Open() && len(m.heard) >= maxOpen }

// longestSilent returns the first received of the heartbeats that are not alive, or nil if all are alive.
func (m *Members) longestSilent(now time.Time) *heartbeat {
	var oldest *heartbeat
	for _, h := range m.heard {
		if m.alive(now, h) {
			continue
		}
		if oldest == nil || cmp.Or(h.arrived.Compare(oldest.arrived), h.Signer.Compare(oldest.Signer)) < 0 {
			oldest = h
		}
	}
	return oldest
}

func ignored(why string) error { return fmt.Errorf("%w: %s", consensus.ErrIgnored, why) }
