package consensus

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Members returns the roster in force: the dated one, or else the plain list. Every question about members goes
// through it. The result doesn't change when a new roster file arrives.
func (p *Policy) Members() *roster.Roster {
	if p.Dated != nil {
		return p.Dated.Current()
	}
	return roster.Plain(p.Roster, p.Quorum)
}

// In returns who counts for a round, and how many are needed.
func (p *Policy) In(round Round) roster.Term { return p.Members().At(round.Start()) }

// At is In for the round of a time.
func (p *Policy) At(now time.Time) roster.Term { return p.Members().At(p.roundStart(now)) }

// roundStart returns when the round of a time began. A Policy that is only used to verify rows may have no
// Interval.
func (p *Policy) roundStart(now time.Time) time.Time {
	if p.roundLength() == 0 {
		return now
	}
	return p.RoundAt(now).Start()
}

// Admitted returns whose connections and messages a node accepts at a time, ascending: present and coming
// members, and those whose last messages may still arrive. It returns none in an open network.
func (p *Policy) Admitted(now time.Time) []signing.Address {
	return p.Members().PeriodsFrom(p.roundStart(now.Add(-p.ClockSkew)))[0].PresentAndComing
}

// Admits reports whether an address is one of Admitted, or the network is open.
func (p *Policy) Admits(a signing.Address, now time.Time) bool {
	return p.Open() || contains(p.Admitted(now), a)
}

// JoinRound returns the first round of a coming member. It returns 0 for an address that counts at this time
// already, or never will.
func (p *Policy) JoinRound(a signing.Address, now time.Time) Round {
	periods := p.Members().PeriodsFrom(p.roundStart(now))
	first := slices.IndexFunc(periods, func(period roster.Period) bool { return period.Has(a) })
	if first <= 0 {
		return 0
	}
	return p.FirstRoundFrom(periods[first].From)
}

// LeaveRound returns the round after the last one of a former member. It returns 0 for an address that counts
// at this time or later, or never did.
func (p *Policy) LeaveRound(a signing.Address, now time.Time) Round {
	running := p.roundStart(now)
	periods := p.Members().Periods()
	for i := len(periods) - 1; i > 0 && !periods[i].Has(a); i-- {
		if periods[i-1].Has(a) && !periods[i].From.After(running) {
			return p.FirstRoundFrom(periods[i].From)
		}
	}
	return 0
}

// Open reports whether the network has no roster. Everybody is then a member.
func (p *Policy) Open() bool { return p.Dated == nil && len(p.Roster) == 0 }

// Member reports whether an address is a member now, by the system clock. The engine never calls it. To check a
// signature, use [Policy.In] with the round that was signed.
func (p *Policy) Member(a signing.Address) bool { return p.At(time.Now()).Has(a) }

// MostObservers returns how many observers an attempt has at most, in any round.
func (p *Policy) MostObservers() int {
	most := 0
	for _, period := range p.Members().Periods() {
		if period.Open {
			return MaxSigners
		}
		most = max(most, len(period.Members))
	}
	return min(MaxSigners, most)
}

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
