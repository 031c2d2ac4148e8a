// Package finality decides whether a node has every certificate that a range of rounds will ever have (rule 7.6 in
// docs/internals/protocol.md).
//
// A certificate may exist on one member alone: the one that added the last attestation, and was then cut off. So it
// isn't enough that the reachable members don't have it. They must also state that they didn't help to sign it.
package finality

import (
	"math"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Span is an inclusive range of rounds. Its bounds needn't be multiples of the interval.
type Span struct{ First, Last consensus.Round }

func (s Span) overlaps(other Span) bool { return s.First <= other.Last && other.First <= s.Last }

func (s Span) isWithin(other Span) bool { return other.First <= s.First && s.Last <= other.Last }

// Statement is what a member says about its own signing.
type Statement struct {
	// Before is the first round in which the member may still attest, or complete a certificate.
	Before consensus.Round
	// Unsettled are the rounds in which it may have attested to a price for which it has no certificate.
	Unsettled []Span
}

// HasUnsettled reports whether any of the rounds is unsettled.
func (s Statement) HasUnsettled(rounds Span) bool {
	return slices.ContainsFunc(s.Unsettled, rounds.overlaps)
}

// lastUnknown returns the last round in which the member doesn't know what it attested to, or 0.
func (s Statement) lastUnknown() consensus.Round {
	if len(s.Unsettled) == 0 || s.Unsettled[0].First != 0 {
		return 0
	}
	return s.Unsettled[0].Last
}

// SettledSince returns spans with all rounds that were unsettled in an earlier statement, and aren't any more. The
// member may have obtained certificates for them.
func (s Statement) SettledSince(earlier Statement) (settled []Span) {
	for _, was := range earlier.Unsettled {
		if slices.ContainsFunc(s.Unsettled, was.isWithin) {
			continue
		}
		// The span from before a crash shrinks from its end, so its beginning may still be unsettled.
		if i := slices.IndexFunc(s.Unsettled, Span{was.First, was.First}.isWithin); i >= 0 {
			was.First = s.Unsettled[i].Last + 1
		}
		settled = append(settled, was)
	}
	return settled
}

// NoStatement stands in for the statement of a member whose release makes none.
func NoStatement() Statement {
	return Statement{Before: math.MaxUint64, Unsettled: []Span{{0, math.MaxUint64}}}
}

// Witness is a node whose certificates this node has fetched after receiving its statement. A node is its own witness.
type Witness struct {
	Statement
	// From is the oldest round whose certificates were requested.
	From consensus.Round
}

func (w Witness) covers(rounds Span) bool { return w.From <= rounds.First && rounds.Last < w.Before }

// Evidence is what a node knows about the certificates that other nodes may have.
type Evidence struct {
	Self      signing.Address
	Roster    *roster.Roster
	Current   roster.Term
	Witnesses map[signing.Address]Witness
	// Enough is the number of witnesses to settle for in an open network, where no number is proof.
	Enough int
}

// IsAlone reports whether the node needs no witness but itself.
func (e Evidence) IsAlone() bool {
	if e.Current.Open {
		return e.Enough == 1
	}
	return slices.Equal(e.Current.Members, []signing.Address{e.Self})
}

// HasAll reports whether the node has every certificate of the rounds.
func (e Evidence) HasAll(rounds Span) bool {
	switch {
	case !e.Witnesses[e.Self].covers(rounds):
		return false
	case e.Current.Open:
		return e.countCovering(rounds) >= e.Enough
	}
	heard, ok := e.HeardFromEveryone()
	return ok && rounds.isWithin(heard) || !e.mayHaveUnseenQuorum(rounds)
}

func (e Evidence) countCovering(rounds Span) (count int) {
	for _, w := range e.Witnesses {
		if w.covers(rounds) {
			count++
		}
	}
	return count
}

// HeardFromEveryone returns the rounds for which this node and every member are witnesses, if there are any.
func (e Evidence) HeardFromEveryone() (_ Span, ok bool) {
	own := e.Witnesses[e.Self]
	from, before := own.From, own.Before
	for _, member := range e.Current.Members {
		from, before = max(from, e.Witnesses[member].From), min(before, e.Witnesses[member].Before)
	}
	return Span{from, before - 1}, from < before && !e.Current.Open
}

// mayHaveUnseenQuorum reports whether a quorum of members may have attested to a price that the node doesn't have.
func (e Evidence) mayHaveUnseenQuorum(rounds Span) bool {
	for _, period := range e.Roster.PeriodsFrom(rounds.First.Start()) {
		if period.From.After(rounds.Last.Start()) {
			break
		}
		possibleSigners := 0
		for _, member := range period.Members {
			if w := e.Witnesses[member]; !w.covers(rounds) || w.HasUnsettled(rounds) {
				possibleSigners++
			}
		}
		if possibleSigners >= period.Quorum {
			return true
		}
	}
	return false
}
