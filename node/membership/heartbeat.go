package membership

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
)

// MaxText is the maximum length, in bytes, of a setting's value in a heartbeat. Longer values are hashed.
const MaxText = 64

// Own is the status that a node reports in its status heartbeats.
type Own struct {
	Started      time.Time
	Version      string
	Settings     map[string]string       // the settings that must match across nodes, by name
	Waiting      int                     // number of pending prices
	WaitingSince time.Time               // when the oldest pending price was signed
	Connected    []signing.Address       // members connected to this node
	Silence      time.Duration           // how long the quietest of those connections has carried nothing
	Rounds       int                     // how many of the last 16 rounds this node ran
	Received     map[signing.Address]int // observations received in those rounds, by observer
	Store        string                  // the database's ID; empty if unknown
	StoredUntil  consensus.Round         // the node has seen all its prices stored up to this round; 0 if none
	BlockedBy    string                  // a failing check that keeps the node from signing, if any
}

// Heartbeat signs this node's status and returns the message to publish. Survey describes this node from its
// latest heartbeat. Other nodes ignore heartbeats from non-members.
func (m *Members) Heartbeat(now time.Time, key signing.Key, own *Own) ([]byte, error) {
	term := m.policy.At(now)
	status := own.status(term.Members)
	status.HearsAll = m.HearsAll(now, own.Connected, own.Silence)
	status.Roster = m.summarizeRoster(now)
	if status.GetRoster() != nil {
		// Rule 9.4: report the current round's GP_SIGNERS and GP_MINIMUMSIGNERCOUNT.
		maps.Copy(status.GetSettings(), termSettings(term))
	}
	m.recordOwn(now, term, status) // even if signing fails
	data, err := consensus.NewHeartbeat(m.domain, key, now, m.withLimits(status))
	if err != nil {
		return nil, fmt.Errorf("sign heartbeat: %w", err)
	}
	return data, nil
}

func (m *Members) recordOwn(now time.Time, term roster.Term, status *wire.Status) {
	sent := &consensus.Heartbeat{Signer: m.self, Clock: now.UTC().Truncate(time.Millisecond), Status: status}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own = &heartbeat{Heartbeat: sent, arrived: now}
	m.term = term
	maps.DeleteFunc(m.heard, func(a signing.Address, _ *heartbeat) bool { return !m.policy.Admits(a, now) })
	maps.DeleteFunc(m.otherRuns, func(_ signing.Address, h *heartbeat) bool {
		return now.Sub(h.arrived).Abs() > duplicateIntervals*m.interval()
	})
}

// status converts o to its wire form.
func (o *Own) status(members []signing.Address) *wire.Status {
	var waitingSince uint64
	if o.Waiting > 0 {
		waitingSince = uint64(o.WaitingSince.UnixMilli())
	}
	settings := map[string]string{}
	for name, value := range o.Settings {
		settings[name] = shorten(value)
	}
	// Rule 8.7: each member, in address order, has a bit in connected (lowest first) and a count in received.
	connected := make([]byte, (len(members)+7)/8)
	received := make([]uint32, len(members))
	for i, a := range members {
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
		BlockedBy:    o.BlockedBy,
	}
}

// shorten returns a setting's value, or its keccak256 hash if it is longer than MaxText (rule 8.7).
func shorten(value string) string {
	if len(value) <= MaxText {
		return value
	}
	return signing.Digest(crypto.Keccak256Hash([]byte(value))).String()
}

// ownProtocols returns the protocol versions that this program supports.
func ownProtocols() []uint32 {
	version, _ := strconv.ParseUint(global.Version, 10, 32) // always numeric
	return []uint32{uint32(version)}
}

// Receive validates and records a message from the heartbeats topic. It returns nil if the message should be
// forwarded, unless SaidHearsAll shows that nobody needs it. Errors wrap consensus.ErrRejected or consensus.ErrIgnored.
func (m *Members) Receive(now time.Time, data []byte) error {
	message, err := consensus.ReadHeartbeat(m.domain, data)
	if err != nil {
		return err
	}
	if !m.policy.Admits(message.Signer, now) {
		return ignored("heartbeat from a non-member")
	}
	h := &heartbeat{Heartbeat: message, arrived: now, firstArrived: now, anyArrived: now, data: data}

	// Verifying is expensive, so it is skipped for replays and done outside the lock.
	m.mu.Lock()
	m.noteArrival(now, h.Signer)
	wanted := m.wants(now, h) || m.isOtherRun(now, h)
	m.mu.Unlock()
	if !wanted {
		return ignored("stale heartbeat")
	}
	if err := h.Verify(); err != nil {
		return err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	for _, earlier := range []*heartbeat{m.heard[h.Signer], m.otherRuns[h.Signer]} {
		if earlier != nil && earlier.started().Equal(h.started()) {
			h.firstArrived = earlier.firstArrived
		}
	}
	switch {
	case m.wants(now, h):
		m.record(now, h)
	case m.isOtherRun(now, h):
		m.otherRuns[h.Signer] = h
	default: // a newer heartbeat arrived during the verification
		return ignored("stale heartbeat")
	}
	if h.Signer == m.self {
		return ignored("heartbeat with this node's key")
	}
	latest := m.heard[h.Signer]

	// Rule 8.7: forward only heartbeats with a current timestamp, and only a few per member and interval.
	if !m.alive(now, h) {
		return ignored("heartbeat timestamp out of range")
	}
	if _, all := m.saidHearsAll(); all { // it won't be forwarded, so it must leave room for those that will
		return nil
	}
	limit := maxForwarded
	if m.overlapping(now, h.Signer) != nil { // the heartbeat that proves a duplicate key must reach everyone
		limit *= 2
	}
	if now.Sub(latest.forwarded[limit-1]).Abs() < m.interval() {
		return ignored("too many heartbeats in one interval")
	}
	copy(latest.forwarded[1:], latest.forwarded[:])
	latest.forwarded[0] = now
	return nil
}

// wants reports whether a heartbeat should be recorded, assuming its signature is valid.
func (m *Members) wants(now time.Time, h *heartbeat) bool {
	last := m.heard[h.Signer]
	if h.Signer == m.self {
		return false
	}
	if last == nil {
		return !m.full() || m.longestSilent(now) != nil
	}
	// Rule 8.7: a heartbeat replaces its signer's previous one if its timestamp is later, or if its timestamp
	// is current and the previous one's is not.
	revives := m.alive(now, h) && !m.alive(now, last)
	return h.Clock.After(last.Clock) || revives
}

// record stores a heartbeat that wants accepted. In a full open network, a new member evicts the member that
// has been silent longest.
func (m *Members) record(now time.Time, h *heartbeat) {
	if last := m.heard[h.Signer]; last != nil {
		h.forwarded, h.readings, h.connectedSince = last.forwarded, last.readings, last.connectedSince
		if !last.started().Equal(h.started()) {
			m.otherRuns[h.Signer] = last
		} else {
			h.limits = last.limits
		}
	} else if m.full() {
		evicted := m.longestSilent(now).Signer
		delete(m.heard, evicted)
		delete(m.otherRuns, evicted)
	}
	h.readings, h.limits = m.addReading(h.readings, h), m.takeLimits(h, h.limits)
	m.heard[h.Signer] = h
}

// full reports whether adding a member requires evicting one.
func (m *Members) full() bool { return m.policy.Open() && len(m.heard) >= maxOpen }

// longestSilent returns the oldest heartbeat, by arrival, among the members that are not alive. It returns
// nil if all are alive.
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
