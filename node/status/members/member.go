package members

import (
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// maxProtocols limits the protocol versions shown for a member.
const maxProtocols = 8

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
