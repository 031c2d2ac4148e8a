package consensus

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// This file says who counts, and when.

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
	return p.Dated.Current().PeriodsFrom(oldest.Start())[0].PresentAndComing
}

// Admits reports whether an address is one of Admitted, or the network is open.
func (p *Policy) Admits(a signing.Address, now time.Time) bool {
	return p.Open() || contains(p.Admitted(now), a)
}

// JoinRound returns the first round of a coming member. It returns 0 for an address that counts at this time
// already, or never will.
func (p *Policy) JoinRound(a signing.Address, now time.Time) Round {
	if p.Dated == nil {
		return 0
	}
	periods := p.Dated.Current().PeriodsFrom(p.RoundAt(now).Start())
	first := slices.IndexFunc(periods, func(period roster.Period) bool { return period.Has(a) })
	if first <= 0 {
		return 0
	}
	return p.FirstRoundFrom(periods[first].From)
}

// LeaveRound returns the round after the last one of a former member. It returns 0 for an address that counts
// at this time or later, or never did.
func (p *Policy) LeaveRound(a signing.Address, now time.Time) Round {
	if p.Dated == nil {
		return 0
	}
	running := p.RoundAt(now).Start()
	periods := p.Dated.Current().Periods()
	for i := len(periods) - 1; i > 0 && !periods[i].Has(a); i-- {
		if periods[i-1].Has(a) && !periods[i].From.After(running) {
			return p.FirstRoundFrom(periods[i].From)
		}
	}
	return 0
}

// Open reports whether the network has no roster. Everybody is then a member.
func (p *Policy) Open() bool { return p.Dated == nil && len(p.Roster) == 0 }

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
