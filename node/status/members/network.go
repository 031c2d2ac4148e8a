package members

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
)

// maxProtocols limits the protocol versions shown for a member.
const maxProtocols = 8

// Network is a snapshot of a node's view of its network. Durations are in milliseconds.
type Network struct {
	Time     consensus.Time  `json:"time"`
	Name     string          `json:"network"`
	Self     signing.Address `json:"self"`
	Members  []Member        `json:"members"` // current members by address; if open, all nodes seen
	Roster   RosterStatus    `json:"roster"`
	Clock    Clock           `json:"clock"`
	Problems []Problem       `json:"problems"`         // oldest first
	Margin   *Margin         `json:"margin,omitempty"` // nil on a mirror
	// Names has the display name of every named address in the roster, including former and future members.
	Names roster.Names `json:"names,omitempty"`
	// Mismatched is the number of members that Margin leaves out because of their roster or settings.
	Mismatched int `json:"-"`
	// Verdicts is what Margin, Participation and the problems about prices derive from. See History.Verdicts.
	Verdicts [][]agreement.Verdict `json:"-"`
}

// Margin is the safety margin of the weakest pair. A member counts toward it if its price agreed with the median
// in the pair's latest decided round, and there is no doubt that it will take part in the coming ones.
type Margin struct {
	// Failures is how many more members can fail before prices stop. It is negative if they have stopped.
	Failures int        `json:"failures"`
	Text     string     `json:"text"` // names the members that don't count, and why
	Pair     price.Pair `json:"pair,omitempty"`
	Excluded int        `json:"excluded,omitempty"` // how many members don't count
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

// Clock compares this node's clock with the other members' clocks.
type Clock struct {
	// Offset is this node's clock minus the median of the other members' clocks. It is nil if too few members
	// are online or, if this node's clock is ahead, directly connected (rule 8.9).
	Offset *int64 `json:"offset"`
	// Compared is the number of other clocks.
	Compared int `json:"compared"`
}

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
	// AgreementLimit is how far from the median it accepts a price, in ppm, or 0 if that is unknown.
	AgreementLimit uint64 `json:"-"`
	// Doubt says why the member may not take part in each coming round, as in "is running twice". It is empty if there
	// is evidence that it will.
	Doubt string `json:"-"`
	// JustDisconnected is true if a connection to the member has just closed. It may still be Online, until its last
	// status heartbeat expires.
	JustDisconnected bool `json:"-"`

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

// Online reports whether the member's status heartbeats are arriving, or it is connected to this node.
func (m *Member) Online() bool { return m.Alive || m.Connected }

// Network returns the members' status and the network's problems. connected lists the members connected to
// this node.
//
// Network also records when each problem first appeared, because most problems are reported only after they
// have lasted for Interval. Call it at least that often.
func (m *Members) Network(now time.Time, connected []signing.Address) Network {
	m.mu.Lock()
	defer m.mu.Unlock()
	rosters := m.countVotes(now)
	names := m.policy.Members().Names()
	m.noteConnections(now, connected)
	addresses := m.addresses(rosters.term)
	list := slices.Grow([]Member(nil), len(addresses))
	for _, a := range addresses {
		member := m.describeMember(now, rosters, a, slices.Contains(connected, a))
		member.Name = names[a]
		list = append(list, member)
	}
	n := Network{
		Time:    consensus.Time{Time: now},
		Name:    m.policy.Network,
		Self:    m.self,
		Members: list,
		Roster:  m.describeRoster(now, rosters),
		Clock:   m.compareClocks(now),
		Names:   names,
	}
	found := m.findProblems(&n, rosters)
	m.addDoubts(&n, found, rosters)
	m.updateFirstSeen(now, found)
	n.Problems = m.lastingProblems(now, found)
	return n
}

func (m *Members) label(a signing.Address) string { return m.policy.Members().Names().Label(a) }

// addresses returns the members to list, in ascending order.
func (m *Members) addresses(term roster.Term) []signing.Address {
	if !term.Open {
		return term.Members
	}
	addresses := append(slices.Collect(maps.Keys(m.heard)), m.self)
	slices.SortFunc(addresses, signing.Address.Compare)
	return addresses
}

func (m *Members) describeMember(now time.Time, rosters *vote, a signing.Address, connected bool) Member {
	h := m.lastHeartbeat(a)
	if h == nil {
		return Member{
			Address:     a,
			Alive:       a == m.self,
			Connected:   connected,
			Protocols:   m.protocols(a, nil),
			ConnectedTo: []int{},
			Received:    []int{},
		}
	}
	status := h.Status
	var storedUntil time.Time
	if round := consensus.Round(status.GetStored()); round > 0 {
		storedUntil = round.Start()
	}
	var waitingFor int64
	if status.GetWaiting() > 0 {
		waitingFor = max(0, h.Clock.UnixMilli()-int64(status.GetWaitingSince()))
	}
	connectedTo, received := m.decodeLinks(status, rosters)
	return Member{
		Address:     a,
		Alive:       a == m.self || m.alive(now, h),
		Connected:   connected,
		LastHeard:   consensus.Time{Time: h.arrived},
		ClockOffset: m.trustedOffset(now, h),
		Started:     consensus.Time{Time: h.started()},
		Version:     printable(status.GetVersion()),
		Protocols:   m.protocols(a, h),
		Differs:     m.differences(h),
		Store:       printable(status.GetStore()),
		StoredUntil: consensus.Time{Time: storedUntil},
		Waiting:     status.GetWaiting(),
		WaitingFor:  waitingFor,
		ConnectedTo: connectedTo,
		Rounds:      int(status.GetRounds()),
		Received:    received,

		AgreementLimit: max(ppmOf(h, toleranceSetting), ppmOf(h, "GP_MAXDEVIATION")),
	}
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
func (m *Members) protocols(a signing.Address, h *heartbeat) []uint32 {
	foreign, isForeign := m.foreign[a]
	if isForeign && !foreign.OtherNetwork { // its last heartbeat predates the version change
		return []uint32{uint32(foreign.Protocol)}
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
		isInRoster := dated && (name == signersSetting || name == quorumSetting) // checkRosters compares these
		if theirs, reported := others[name]; reported && theirs != ours[name] && !isInRoster {
			names = append(names, name)
		}
	}
	return names
}

// differences describes the settings that differ from this node's.
func (m *Members) differences(h *heartbeat) (texts []string) {
	for _, name := range m.differingSettings(h) {
		ours, theirs := settingsOf(m.own)[name], settingsOf(h)[name]
		if len(theirs) > maxText || len(ours) > maxText { // hashes
			texts = append(texts, name+" differs from this node's")
		} else {
			texts = append(texts, fmt.Sprintf("%s is %s (%s on this node)", name, printable(theirs), ours))
		}
	}
	return texts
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

// noteConnections records which members have connected or disconnected.
func (m *Members) noteConnections(now time.Time, connected []signing.Address) {
	for _, h := range m.heard {
		isConnected, wasConnected := slices.Contains(connected, h.Signer), !h.connectedSince.IsZero()
		switch {
		case isConnected && !wasConnected:
			h.connectedSince = now
		case wasConnected && !isConnected:
			h.connectedSince, h.disconnected = time.Time{}, true
		}
	}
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

// Reception reports how well the observations of Members[from] reach the other members. rates maps each
// receiver's index in Members to the observations it receives per round, and most is the median rate. Members
// without recent data are omitted.
func (n *Network) Reception(from int) (rates map[int]float64, most float64) {
	rates = maps.Collect(n.receptionRates(from))
	if len(rates) > 0 {
		most = slices.Sorted(maps.Values(rates))[len(rates)/2]
	}
	return rates, most
}

// receptionRates yields the rates of Reception, in the order of Members.
func (n *Network) receptionRates(from int) iter.Seq2[int, float64] {
	return func(yield func(int, float64) bool) {
		for to := range n.Members {
			m := &n.Members[to]
			hasData := m.Alive && m.Rounds > 0 && from < len(m.Received)
			if to != from && hasData && !yield(to, float64(m.Received[from])/float64(m.Rounds)) {
				return
			}
		}
	}
}

// OtherProtocol returns a member's protocol version if it has none in common with this node. It returns 0 if
// they share a version or if the versions are unknown.
func (n *Network) OtherProtocol(a signing.Address) uint32 {
	var own, theirs []uint32
	for i := range n.Members {
		switch n.Members[i].Address {
		case n.Self:
			own = n.Members[i].Protocols
		case a:
			theirs = n.Members[i].Protocols
		}
	}
	common := func(version uint32) bool { return slices.Contains(own, version) }
	if len(own) == 0 || len(theirs) == 0 || slices.ContainsFunc(theirs, common) {
		return 0
	}
	return theirs[0]
}
