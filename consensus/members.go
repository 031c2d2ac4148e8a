package consensus

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Members returns the current roster: the roster file if there is one, otherwise the plain list. All
// membership lookups go through it. The result is a snapshot, and does not change when a new roster file is
// loaded.
func (p *Policy) Members() *roster.Roster {
	if _, isFallback := p.Dated.(fallback); p.Dated == nil || isFallback && len(p.Roster) > 0 {
		return roster.Plain(p.Roster, p.Quorum)
	}
	return p.Dated.Current()
}

// fallback marks a Policy.Dated that the program didn't set itself, and so must not override a Roster that it does set.
// node.Policy creates it.
type fallback interface{ IsFallback() }

// In returns the members and the quorum of a round.
func (p *Policy) In(round Round) roster.Term { return p.Members().At(round.Start()) }

// At returns the members and the quorum of the round that contains now.
func (p *Policy) At(now time.Time) roster.Term { return p.Members().At(p.roundStart(now)) }

// roundStart returns the start of the round that contains now. A Policy that is only used to verify rows may
// have no Interval, in which case it returns now.
func (p *Policy) roundStart(now time.Time) time.Time {
	if p.roundLength() == 0 {
		return now
	}
	return p.RoundAt(now).Start()
}

// Admitted returns the sorted addresses whose connections and messages the node accepts: current and future
// members, and former members whose last messages may still be in flight. It is empty in an open network.
func (p *Policy) Admitted(now time.Time) []signing.Address {
	return p.Members().PeriodsFrom(p.roundStart(now.Add(-p.ClockSkew)))[0].PresentAndComing
}

// Admits reports whether the network is open or the address is in Admitted.
func (p *Policy) Admits(a signing.Address, now time.Time) bool {
	return p.Open() || contains(p.Admitted(now), a)
}

// JoinRound returns the round in which a future member joins. It returns 0 if the address is already a member
// or is not scheduled to become one.
func (p *Policy) JoinRound(a signing.Address, now time.Time) Round {
	periods := p.Members().PeriodsFrom(p.roundStart(now))
	first := slices.IndexFunc(periods, func(period roster.Period) bool { return period.Has(a) })
	if first <= 0 {
		return 0
	}
	return p.FirstRoundFrom(periods[first].From)
}

// LeaveRound returns the first round after a former member left. It returns 0 if the address is a current or
// future member, or never was one.
func (p *Policy) LeaveRound(a signing.Address, now time.Time) Round {
	current := p.roundStart(now)
	periods := p.Members().Periods()
	for i := len(periods) - 1; i > 0 && !periods[i].Has(a); i-- {
		if periods[i-1].Has(a) && !periods[i].From.After(current) {
			return p.FirstRoundFrom(periods[i].From)
		}
	}
	return 0
}

// Open reports whether the network has no roster, in which case everyone is a member.
func (p *Policy) Open() bool { return p.Dated == nil && len(p.Roster) == 0 }

// Member reports whether an address is currently a member, according to the system clock. The engine never
// calls it. To check a signature, use [Policy.In] with the round that was signed.
func (p *Policy) Member(a signing.Address) bool { return p.At(time.Now()).Has(a) }

// MostObservers returns the maximum number of observers per attempt across all rounds.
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

// HasQuorum reports whether the signers of the attestations include a quorum of the term's members. It does
// not verify signatures. A quorum below 1 is never reached, except in an open network, where it counts as 1.
func HasQuorum(attestations []Attestation, term roster.Term) bool {
	return !isQuorumMissing(term) && countMembers(attestations, term.Has) >= max(1, term.Quorum)
}

// isQuorumMissing reports whether a term restricts who may sign, but doesn't say how many must.
func isQuorumMissing(term roster.Term) bool { return term.Quorum < 1 && !term.Open }

func countMembers(attestations []Attestation, member func(signing.Address) bool) (count int) {
	for _, a := range attestations {
		if member(a.Signer) {
			count++
		}
	}
	return count
}

// contains reports whether a sorted list contains an address.
func contains(list []signing.Address, a signing.Address) bool {
	_, found := slices.BinarySearchFunc(list, a, signing.Address.Compare)
	return found
}
