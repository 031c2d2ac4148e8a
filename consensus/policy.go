package consensus

import (
	"slices"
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
	Roster       []signing.Address // GP_SIGNERS, ascending, each once; empty in an open network
	Interval     time.Duration     // GP_FETCHPRICEINTERVAL, whole seconds
	Quorum       int               // GP_MINIMUMSIGNERCOUNT, 1 to MaxSigners
	MaxDeviation uint64            // GP_MAXDEVIATION, in parts per million
	ClockSkew    time.Duration     // GP_CLOCKSKEW

	// DeviationThreshold is GP_DEVIATIONTHRESHOLD, in parts per million. A pair stays quiet until its price
	// moves further than this. With 0 every price is signed in every round.
	DeviationThreshold uint64
	// Heartbeat is GP_HEARTBEAT, the longest time for which a pair stays quiet. It is unrelated to the
	// message [Heartbeat].
	Heartbeat time.Duration

	// Dated is the roster with dates, if GP_SIGNERS names a file. Roster and Quorum are then not used. All
	// copies of a Policy share it, so they all follow a new file.
	Dated roster.Source `json:"-"`
}

// In returns who counts for a round, and how many are needed. Every part of a node asks it.
func (p *Policy) In(round Round) roster.Term {
	if p.Dated != nil {
		return p.Dated.Current().At(round.Start())
	}
	return roster.Term{Members: p.Roster, Quorum: p.Quorum, Open: p.Open()}
}

// At is In for the round of a time.
func (p *Policy) At(now time.Time) roster.Term {
	if p.Dated == nil { // all rounds are alike, and such a Policy may lack an Interval
		return p.In(0)
	}
	return p.In(p.RoundAt(now))
}

// Admitted returns whose connections and messages a node accepts at a time, ascending: present and coming
// members, and those whose last messages may still arrive. It returns none in an open network.
func (p *Policy) Admitted(now time.Time) []signing.Address {
	if p.Dated == nil {
		return p.Roster
	}
	oldest := p.RoundAt(now.Add(-p.ClockSkew))
	return p.Dated.Current().PeriodsFrom(oldest.Start())[0].Remaining
}

// Admits reports whether an address is one of Admitted, or the network is open.
func (p *Policy) Admits(a signing.Address, now time.Time) bool {
	return p.Open() || contains(p.Admitted(now), a)
}

// Open reports whether the network has no roster. Everybody is then a member.
func (p *Policy) Open() bool { return p.Dated == nil && len(p.Roster) == 0 }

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

// Member reports whether an address counts by the field Roster, which has no dates. [Policy.In] knows them.
func (p *Policy) Member(a signing.Address) bool { return p.Open() || contains(p.Roster, a) }

// HasQuorum reports whether attestations name a quorum of a term's members. It verifies no signature.
func HasQuorum(attestations []Attestation, term roster.Term) bool {
	return countMembers(attestations, term.Has) >= term.Quorum
}

func countMembers(attestations []Attestation, member func(signing.Address) bool) (count int) {
	for _, a := range attestations {
		if member(a.Signer) {
			count++
		}
	}
	return count
}

// contains reports whether an address is in an ascending list.
func contains(list []signing.Address, a signing.Address) bool {
	_, found := slices.BinarySearchFunc(list, a, signing.Address.Compare)
	return found
}
