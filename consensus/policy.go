package consensus

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Protocol limits. They do not depend on a node's settings.
const (
	MaxSigners     = 31       // observations or attestations per report; also the largest quorum
	MaxObservation = 30 << 10 // bytes per observation
	MaxAttestation = 1 << 10  // bytes per standalone attestation
	MaxHeartbeat   = 16 << 10 // bytes per status heartbeat
	MaxReport      = 1 << 20  // bytes per report
	MaxWant        = 64 << 10 // bytes per request for certificates
	MaxFound       = 4 << 20  // bytes per response with certificates
)

// Policy contains the settings that determine which prices are signed. All nodes in a network must agree on
// them. The zero Policy is an open network, in which any key can sign a price.
type Policy struct {
	Network      string            // GP_NETWORK
	Pairs        []price.Pair      // GP_PAIRS, sorted and unique
	Roster       []signing.Address // GP_SIGNERS as a plain list, sorted and unique; empty in an open network
	Interval     time.Duration     // GP_FETCHPRICEINTERVAL, whole seconds
	Quorum       int               // GP_MINIMUMSIGNERCOUNT, 1 to MaxSigners; read it through [Policy.In]
	MaxDeviation uint64            // GP_MAXDEVIATION, in parts per million; 0 allows no deviation
	ClockSkew    time.Duration     // GP_CLOCKSKEW; 0 allows no skew

	// QuorumTolerance is GP_QUORUMTOLERANCE, in parts per million, or 0 if that is unset. Read it through
	// [Policy.AgreementLimit].
	QuorumTolerance uint64 `json:",omitempty"`

	// Limits narrows the agreement on some pairs. A node neither proposes nor co-signs a price that violates them.
	Limits map[price.Pair]price.Limits `json:",omitempty"`
	// OtherLimits returns the limits that a member has announced, for the pairs on which they differ from Limits. It
	// may be nil.
	OtherLimits func(member signing.Address) map[price.Pair]price.Limits `json:"-"`

	// DeviationThreshold is GP_DEVIATIONTHRESHOLD, in parts per million. A new price is due only when it has
	// moved by more than this, or when the heartbeat interval has elapsed. If it is 0, every price is signed
	// in every round.
	DeviationThreshold uint64
	// Thresholds overrides DeviationThreshold for some pairs, unless that is 0. Nodes need not agree on it. A pair
	// with a threshold of 0 is signed in every round.
	Thresholds map[price.Pair]uint64 `json:",omitempty"`
	// Heartbeat is GP_HEARTBEAT, the heartbeat interval: the age at which a price is due even if it has not
	// moved. It is unrelated to the [Heartbeat] message.
	Heartbeat time.Duration

	// Dated provides the roster from the roster file, or a plain list with names. Unless it is nil, it overrides
	// Roster and Quorum. Copies of a Policy share it, so they all see a reloaded file. Use [Policy.Members]
	// instead of reading these three fields directly.
	Dated roster.Source `json:"-"`
}

// AgreementLimit returns how far a median may be from an observed price that supports it, in parts per million
// (rules 4.5 and 4.10). It is never less than MaxDeviation.
func (p *Policy) AgreementLimit() uint64 { return max(p.QuorumTolerance, p.MaxDeviation) }

// AgreementLimitOf is like AgreementLimit, but narrowed by the pair's own tolerance (rule 4.5).
func (p *Policy) AgreementLimitOf(pair price.Pair) uint64 {
	return p.agreementLimitUnder(p.Limits[pair])
}

func (p *Policy) agreementLimitUnder(limits price.Limits) uint64 {
	if limits.Tolerance > 0 {
		return min(limits.Tolerance, p.AgreementLimit())
	}
	return p.AgreementLimit()
}

// Threshold returns a pair's deviation threshold, in parts per million, or 0 if the pair is signed in every round.
func (p *Policy) Threshold(pair price.Pair) uint64 {
	if own, found := p.Thresholds[pair]; found && p.DeviationThreshold > 0 {
		return own
	}
	return p.DeviationThreshold
}

// LongestPause returns the longest expected time between the rounds of two consecutive prices, assuming that
// each is signed as soon as it is due.
func (p *Policy) LongestPause() time.Duration {
	if p.DeviationThreshold > 0 {
		return p.maxQuiet() + p.Interval
	}
	return p.Interval
}

// Cadence is how often a network used to sign the pairs that it averages.
type Cadence struct {
	Longest time.Duration // the time between two prices, unless there was an outage
	Until   Round         // when the cadence ended; 0 for the current one
}

// maxQuiet is the age at which a price is due even if it has not moved.
func (p *Policy) maxQuiet() time.Duration { return p.Heartbeat }
