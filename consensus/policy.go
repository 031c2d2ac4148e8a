package consensus

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Limits of the protocol. They hold whatever a node's settings say.
const (
	MaxSigners     = 31       // observations, and attestations, of a report; the largest quorum
	MaxObservation = 30 << 10 // bytes of an observation
	MaxAttestation = 1 << 10  // bytes of an attestation that travels alone
	MaxHeartbeat   = 16 << 10 // bytes of a heartbeat
	MaxReport      = 1 << 20  // bytes of a report
	MaxWant        = 64 << 10 // bytes of a request for certificates
	MaxFound       = 4 << 20  // bytes of its answer
)

// Policy has the settings that decide about prices. Nodes of a network must agree on them.
type Policy struct {
	Network      string            // GP_NETWORK
	Pairs        []price.Pair      // GP_PAIRS, ascending, each once
	Roster       []signing.Address // GP_SIGNERS as a plain list, ascending, each once; empty if open
	Interval     time.Duration     // GP_FETCHPRICEINTERVAL, whole seconds
	Quorum       int               // GP_MINIMUMSIGNERCOUNT, 1 to MaxSigners; ask [Policy.In]
	MaxDeviation uint64            // GP_MAXDEVIATION, in parts per million
	ClockSkew    time.Duration     // GP_CLOCKSKEW

	// DeviationThreshold is GP_DEVIATIONTHRESHOLD, in parts per million. A pair stays quiet until its price
	// moves further than this. With 0 every price is signed in every round.
	DeviationThreshold uint64
	// Heartbeat is GP_HEARTBEAT, the longest time for which a pair stays quiet. It is unrelated to the
	// message [Heartbeat].
	Heartbeat time.Duration

	// Dated is the roster with dates, if GP_SIGNERS names a file. Roster and Quorum are then not used. All
	// copies of a Policy share it, so they all follow a new file. Read all three through [Policy.Members].
	Dated roster.Source `json:"-"`
}

// LongestPause returns the longest time from the round of a price to that of the next one, if both are signed
// when due.
func (p *Policy) LongestPause() time.Duration {
	if p.DeviationThreshold > 0 {
		return p.maxQuiet() + p.Interval
	}
	return p.Interval
}

// maxQuiet is the age at which a price is due even if it has not moved.
func (p *Policy) maxQuiet() time.Duration { return p.Heartbeat }
