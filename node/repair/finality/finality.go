// Package finality decides whether a node has every certificate that a range of rounds will ever have (rules 7.6 and
// 7.7 in docs/internals/protocol.md). It may use consensus, the store's rules and a file of its own, but no network.
//
// A client that settles a trade at 12:45 needs the last price up to that time, and needs to know that the answer won't
// change. Suppose that the node's last price is from 12:00. Perhaps nothing was signed since. But a certificate for 12:20
// could also exist on one member alone: the one that added the last attestation, and was then cut off. So it isn't enough
// that the reachable members have no such certificate. They must also state that they didn't help to sign one.
//
// For example, A, B, C and D are the members, the quorum is three, and D is down. A has caught up with B and C, which
// makes them its witnesses. A counts the members that may have attested to a price that it doesn't have:
//
//   - D always counts, because it isn't a witness.
//   - If B attested in the round of 12:20 and never got the certificate, that round is unsettled for B, and B counts too.
//     Two members are fewer than the quorum, so no certificate can exist, and the price of 12:00 is final.
//   - If C also has an unsettled round in the range, three members count. D may have a certificate, so the price isn't
//     final until D becomes a witness too.
//
// [Evidence] makes that decision, [Record] tracks the node's own unsettled rounds, and package catchup collects the
// witnesses.
package finality

import (
	"math"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// BeginningOfTime and EndOfTime are the bounds of a range that has no limit on that side.
const (
	BeginningOfTime consensus.Round = 0
	EndOfTime       consensus.Round = math.MaxUint64
)

// Range is an inclusive range of rounds. Its bounds needn't be multiples of the interval.
type Range struct{ First, Last consensus.Round }

func (r Range) contains(round consensus.Round) bool { return r.First <= round && round <= r.Last }

func (r Range) overlaps(other Range) bool { return r.First <= other.Last && other.First <= r.Last }

func (r Range) isWithin(other Range) bool { return other.First <= r.First && r.Last <= other.Last }

// Statement is what a member says about its own signing. It sends one with every response to a request for certificates.
type Statement struct {
	// ClosedBefore is the first round in which the member may still attest, or complete a certificate. The earlier
	// rounds are closed.
	ClosedBefore consensus.Round
	// Unsettled are the rounds in which the member may have attested to a price for which it has no certificate.
	Unsettled []Range
}

// NothingClosed is the ClosedBefore of a member that can't vouch for any round. It is one second into 1970, because on
// the wire a 0 means that the response has no statement.
const NothingClosed consensus.Round = 1

// NoStatement stands in for a missing or malformed statement. Such a member can be a witness, but it
// may have attested to anything.
func NoStatement() Statement {
	return Statement{ClosedBefore: EndOfTime, Unsettled: []Range{{BeginningOfTime, EndOfTime}}}
}

// HasUnsettled reports whether any of the rounds is unsettled.
func (s Statement) HasUnsettled(rounds Range) bool {
	return slices.ContainsFunc(s.Unsettled, rounds.overlaps)
}

// LastUnrecorded returns the last round for which the member has no record of its attestations (see Record). It returns
// BeginningOfTime if the member has no unrecorded rounds.
func (s Statement) LastUnrecorded() consensus.Round {
	if len(s.Unsettled) == 0 || s.Unsettled[0].First != BeginningOfTime {
		return BeginningOfTime
	}
	return s.Unsettled[0].Last
}

// SettledSince returns ranges that include every round that was unsettled in an earlier statement, and is settled in
// this one. The member may have obtained certificates for them.
func (s Statement) SettledSince(earlier Statement) (settled []Range) {
	for _, was := range earlier.Unsettled {
		if slices.ContainsFunc(s.Unsettled, was.isWithin) {
			continue
		}
		// The range of unrecorded rounds shrinks from its end, so its beginning may still be unsettled.
		if i := slices.IndexFunc(s.Unsettled, func(r Range) bool { return r.contains(was.First) }); i >= 0 {
			was.First = s.Unsettled[i].Last + 1
		}
		settled = append(settled, was)
	}
	return settled
}

// Witness is a node that has made a statement, and whose certificates this node has fetched since. It is a witness for
// the rounds that were both fetched and closed. A node is its own witness. The zero Witness covers no round.
type Witness struct {
	Statement
	// From is the oldest round whose certificates were fetched.
	From consensus.Round
}

func (w Witness) covers(rounds Range) bool {
	return w.From <= rounds.First && rounds.Last < w.ClosedBefore
}

// Evidence is what a node knows about the certificates that other nodes may have.
type Evidence struct {
	Self      signing.Address
	Roster    *roster.Roster
	Current   roster.Term
	Witnesses map[signing.Address]Witness // includes Self
	// NeededIfOpen is the number of witnesses that is accepted in an open network, where no number is proof.
	NeededIfOpen int
}

// IsAlone reports whether the node needs no witness but itself.
func (e Evidence) IsAlone() bool {
	if e.Current.Open {
		return e.NeededIfOpen == 1
	}
	return slices.Equal(e.Current.Members, []signing.Address{e.Self})
}

// HasAll reports whether the node has every certificate that the rounds will ever have.
func (e Evidence) HasAll(rounds Range) bool {
	if !e.Witnesses[e.Self].covers(rounds) {
		return false
	}
	if e.Current.Open {
		return e.countWitnesses(rounds) >= e.NeededIfOpen
	}
	if witnessed, ok := e.WitnessedByAll(); ok && rounds.isWithin(witnessed) { // rule 7.6, case 1
		return true
	}
	return !e.mayHaveUnseenQuorum(rounds) // rule 7.6, case 2
}

func (e Evidence) countWitnesses(rounds Range) (count int) {
	for _, w := range e.Witnesses {
		if w.covers(rounds) {
			count++
		}
	}
	return count
}

// WitnessedByAll returns the rounds for which this node and every current member are witnesses, if there are any.
// Whoever completed a certificate in them has delivered it, so it doesn't matter which of them are unsettled.
func (e Evidence) WitnessedByAll() (_ Range, ok bool) {
	own := e.Witnesses[e.Self]
	from, closedBefore := own.From, own.ClosedBefore
	for _, member := range e.Current.Members {
		w := e.Witnesses[member]
		from, closedBefore = max(from, w.From), min(closedBefore, w.ClosedBefore)
	}
	return Range{from, closedBefore - 1}, from < closedBefore && !e.Current.Open
}

// mayHaveUnseenQuorum reports whether a quorum of members may have attested to a price that the node doesn't have. If
// the roster changed during the rounds, each term is judged by its own members and quorum.
func (e Evidence) mayHaveUnseenQuorum(rounds Range) bool {
	for _, term := range e.Roster.PeriodsFrom(rounds.First.Start()) {
		if term.From.After(rounds.Last.Start()) {
			break
		}
		possibleSigners := 0
		for _, member := range term.Members {
			if w := e.Witnesses[member]; !w.covers(rounds) || w.HasUnsettled(rounds) {
				possibleSigners++
			}
		}
		if possibleSigners >= term.Quorum {
			return true
		}
	}
	return false
}
