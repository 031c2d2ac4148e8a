package members

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// maxProtocols limits the protocol versions shown for a member.
	maxProtocols = 8
	// Horizon is how far ahead a roster change affects the safety margin. It covers a default round. Looking further
	// ahead would take the margin away for the days that operators may need to accept a change.
	Horizon = 10 * time.Minute
)

// Member describes a member, possibly this node, based on its latest status heartbeat.
type Member struct {
	Address     signing.Address `json:"address"`
	Name        string          `json:"name,omitempty"` // its entry in Network.Names
	Alive       bool            `json:"alive"`
	Connected   bool            `json:"connected"`    // to this node
	LastHeard   consensus.Time  `json:"last_heard"`   // by this node's clock; zero if never
	ClockOffset *int64          `json:"clock_offset"` // the member's clock minus this node's; nil if unknown (rule 8.9)

	Started consensus.Time `json:"started,omitzero"`
	Version string         `json:"version,omitempty"`
	// Protocols lists the protocol versions that the member supports. It is empty if they are unknown.
	Protocols []uint32 `json:"protocols,omitempty"`
	// Differs describes each setting that differs from this node's, for example "GP_FLUSHINTERVAL is 1m0s (30s
	// on this node)".
	Differs []string `json:"settings_differ,omitempty"`

	OtherSettings  []string `json:"-"` // the names of the settings in Differs
	OtherRoster    bool     `json:"-"` // it counts other signatures than this node, now or at the Horizon
	AgreementLimit uint64   `json:"-"` // how far from the median it accepts a price, in ppm; 0 if unknown
	BlockedBy      string   `json:"-"` // the check that it says keeps it from signing, if any
	LostConnection bool     `json:"-"` // a connection to it has closed since its last heartbeat

	Store       string         `json:"store,omitempty"`       // the database's ID
	StoredUntil consensus.Time `json:"stored_until,omitzero"` // all its prices are stored up to this round
	Waiting     uint64         `json:"waiting"`               // number of pending prices
	WaitingFor  int64          `json:"waiting_for"`           // time since the oldest was signed

	ConnectedTo []int `json:"connected_to"` // indexes into Network.Members; empty in an open network
	Rounds      int   `json:"rounds"`       // how many of the last 16 rounds the member ran
	Received    []int `json:"received"`     // observations received in those rounds, per Network.Members

	// Participation is what this node saw for itself. It is nil until the member's first round.
	Participation *Participation `json:"participation,omitempty"`
}

// Participation summarizes the observations that this node received from a member in recent rounds.
type Participation struct {
	Rounds   int `json:"rounds"`   // at most 16, with or without a signed price
	Observed int `json:"observed"` // how many of them had a price from the member
	Outliers int `json:"outliers"` // how many had a price that was more than GP_MAXDEVIATION from the median
	// Deviation is the member's price minus the median in ppm, for the Pair that was furthest from it in that
	// pair's latest decided round. It is nil if the member had no price, or if there was no median.
	Deviation *int64     `json:"deviation"`
	Pair      price.Pair `json:"pair,omitempty"`
}

// State says whether a member is there. Every check, metric, command and page takes its words from it.
type State int

// The states of a member. Only the last one is called offline.
const (
	Online           State = iota
	Silent                 // it is connected, but has no current status heartbeat
	JustDisconnected       // its last heartbeat is current, but a connection has closed since; it may still be running
	Offline                // it has neither a current heartbeat nor a connection
)

// State returns the member's state.
func (m *Member) State() State {
	switch {
	case !m.Alive && !m.Connected:
		return Offline
	case !m.Alive:
		return Silent
	case m.LostConnection && !m.Connected:
		return JustDisconnected
	}
	return Online
}

// IsOffline reports whether the member's state is Offline.
func (m *Member) IsOffline() bool { return m.State() == Offline }

// survey holds what the descriptions of all members share.
type survey struct {
	*Members
	now       time.Time
	connected []signing.Address
	foreign   []Foreign
	rosters   *vote
	ownSoon   *rosterView // this node's roster at the Horizon
}

func (s *survey) describeAll(addresses []signing.Address) (list []Member) {
	for _, a := range addresses {
		list = append(list, s.describe(a))
	}
	return list
}

func (s *survey) describe(a signing.Address) Member {
	h := s.lastHeartbeat(a)
	m := Member{
		Address:     a,
		Name:        s.policy.Members().Names()[a],
		Alive:       a == s.self || h != nil && s.alive(s.now, h),
		Connected:   slices.Contains(s.connected, a),
		Protocols:   s.protocols(a, h),
		ConnectedTo: []int{},
		Received:    []int{},
	}
	if h == nil {
		return m
	}
	status := h.Status
	m.LastHeard.Time, m.ClockOffset, m.LostConnection = h.arrived, s.trustedOffset(s.now, h), h.disconnected
	m.Started.Time, m.Version, m.BlockedBy = h.started(), printable(status.GetVersion()), printable(status.GetBlockedBy())

	m.OtherSettings, m.OtherRoster = s.differingSettings(h), !s.sharesRoster(h)
	for _, name := range m.OtherSettings {
		m.Differs = append(m.Differs, describeDifference(name, settingsOf(h)[name], settingsOf(s.own)[name]))
	}
	s.describeLimits(&m, h)
	m.AgreementLimit = max(ppmOf(h, toleranceSetting), ppmOf(h, "GP_MAXDEVIATION"))

	m.Store, m.Waiting = printable(status.GetStore()), status.GetWaiting()
	if round := consensus.Round(status.GetStored()); round > 0 {
		m.StoredUntil.Time = round.Start()
	}
	if m.Waiting > 0 {
		m.WaitingFor = max(0, h.Clock.UnixMilli()-int64(status.GetWaitingSince()))
	}

	m.ConnectedTo, m.Received = s.decodeLinks(status, s.rosters)
	m.Rounds = int(status.GetRounds())
	return m
}

// sharesRoster reports whether a member counts the same signatures as this node, both now and at the Horizon.
func (s *survey) sharesRoster(h *heartbeat) bool {
	current := s.rosters.others[h.Signer]
	if current == nil { // this node, or an open network
		return true
	}
	return s.rosters.own.agreesSoFar(current) && s.ownSoon.agreesSoFar(new(viewOf(h.Status, s.now.Add(Horizon))))
}

// lastHeartbeat returns the last heartbeat of a member or of this node, or nil.
func (m *Members) lastHeartbeat(a signing.Address) *heartbeat {
	if a == m.self {
		return m.own
	}
	return m.heard[a]
}

// decodeLinks decodes a status's connection bits and observation counts. Both results are empty if the sender
// has a different roster, because its indexes then refer to different members.
func (m *Members) decodeLinks(status *wire.Status, rosters *vote) (connectedTo, received []int) {
	connectedTo = make([]int, 0, len(rosters.term.Members))
	received = make([]int, 0, len(rosters.term.Members))
	if m.own == nil || !rosters.listsSameMembers(status) {
		return connectedTo, received
	}
	bits := status.GetConnected()
	counts := status.GetReceived()
	for i := range rosters.term.Members {
		if i/8 < len(bits) && bits[i/8]&(1<<(i%8)) != 0 {
			connectedTo = append(connectedTo, i)
		}
		if i < len(counts) {
			received = append(received, int(counts[i]))
		}
	}
	return connectedTo, received
}

// protocols returns the protocol versions that a member supports, or nil if they are unknown.
func (s *survey) protocols(a signing.Address, h *heartbeat) []uint32 {
	for _, foreign := range s.foreign {
		if foreign.Address == a && !foreign.OtherNetwork { // its last heartbeat predates the version change
			return []uint32{uint32(foreign.Protocol)}
		}
	}
	if h == nil {
		return nil
	}
	named := h.Status.GetProtocols()
	if len(named) == 0 { // an empty list means version 2 (rule 8.7)
		return []uint32{2}
	}
	return named[:min(len(named), maxProtocols)]
}

// differingSettings returns the names of the settings that differ from this node's. It skips any that only one side
// reports.
func (m *Members) differingSettings(h *heartbeat) (names []string) {
	if m.own == nil || maps.Equal(m.own.Status.GetSettings(), h.Status.GetSettings()) {
		return nil
	}
	ours, others := settingsOf(m.own), settingsOf(h)
	dated := m.own.Status.GetRoster() != nil || h.Status.GetRoster() != nil && !m.policy.Open()
	for _, name := range slices.Sorted(maps.Keys(ours)) {
		isInRoster := dated && (name == signersSetting || name == quorumSetting) // findConflicts compares these
		if theirs, reported := others[name]; reported && theirs != ours[name] && !isInRoster {
			names = append(names, name)
		}
	}
	return names
}

func describeDifference(name, theirs, ours string) string {
	if len(theirs) > maxText || len(ours) > maxText { // hashes
		return name + " differs from this node's"
	}
	return fmt.Sprintf("%s is %s (%s on this node)", name, printable(theirs), ours)
}

const toleranceSetting = "GP_QUORUMTOLERANCE"

// ppmOf returns a heartbeat's setting in parts per million, or 0.
func ppmOf(h *heartbeat, setting string) uint64 {
	ppm, err := strconv.ParseUint(strings.TrimSuffix(h.Status.GetSettings()[setting], " ppm"), 10, 32)
	if err != nil {
		return 0
	}
	return ppm
}

// settingsOf returns the settings in a heartbeat. A node omits GP_QUORUMTOLERANCE if it has none, or doesn't know it.
func settingsOf(h *heartbeat) map[string]string {
	settings := map[string]string{toleranceSetting: "unset"}
	maps.Copy(settings, h.Status.GetSettings())
	return settings
}

// printable truncates an untrusted string from another member and makes it safe to print.
func printable(s string) string {
	s = s[:min(len(s), maxText+2)] // room for a hash with its 0x
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, s)
}
