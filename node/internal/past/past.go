// Package past decides whose signatures counted in earlier rounds.
//
// A dated roster answers that itself, and overrules whatever the node believed at the time. A plain list only
// describes the present, so the node falls back on its journal, which records the members and the quorum with
// each certificate and at each start.
package past

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/store"
)

// ToJournal converts a term to the form that the journal stores.
func ToJournal(term roster.Term) store.Term {
	return store.Term{Roster: term.Members, Quorum: term.Quorum}
}

// FromJournal is the reverse of ToJournal.
func FromJournal(recorded store.Term) roster.Term {
	return roster.Plain(recorded.Roster, recorded.Quorum).Periods()[0].Term
}

// StillCounts reports whether a certificate of the journal has the quorum of its round. It can lose the quorum
// only when a new roster file arrives late.
func StillCounts(policy *consensus.Policy, c *consensus.Certificate) bool {
	members := policy.Members()
	return !members.Dated() || consensus.HasQuorum(c.Attestations, members.At(c.Round.Start()))
}

// Lists are the plain lists that a node has run with before. They are empty with a dated roster, which needs
// none.
type Lists struct {
	earlier   []store.Era     // oldest first
	knownFrom consensus.Round // the members of earlier rounds are unknown
}

// Load records in the journal which list is in force from the running round on, and returns the earlier ones.
// The result is usable even with an error, so that a node can start on a full disk.
func Load(
	ctx context.Context, journal *store.Journal, policy *consensus.Policy, running consensus.Round,
) (Lists, error) {
	if policy.Members().Dated() {
		_, err := journal.Begin(ctx, store.Term{}, running) // ends the era of the last list
		return Lists{}, err
	}
	earlier, err := journal.Begin(ctx, ToJournal(policy.In(running)), running)
	knownFrom := running
	if len(earlier) > 0 {
		knownFrom = earlier[0].Until
	}
	// Round 0 comes from a clock that wasn't set yet, so it says nothing.
	return Lists{earlier: earlier, knownFrom: cmp.Or(knownFrom, math.MaxInt64)}, err
}

// NameQuorum reports whether a row's signers were a quorum of a list that was in force in its round or later.
// It verifies no signature.
func (l Lists) NameQuorum(row *consensus.Row) bool {
	return slices.ContainsFunc(l.earlier, func(era store.Era) bool {
		then := FromJournal(era.Term)
		return row.Round() <= era.Until && !then.Open && consensus.HasQuorum(row.SignData, then)
	})
}

// Unknown reports whether a round is too old for the node to know its members.
func (l Lists) Unknown(round consensus.Round) bool { return round < l.knownFrom }
