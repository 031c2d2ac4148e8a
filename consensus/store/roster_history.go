package store

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
)

// A roster file contains the history of the members, and overrides whatever the node believed at the time. A plain list
// describes only the present, so the node falls back on its journal, which records the members and quorum
// with each certificate and at each startup.

// TermOf converts a term to the form that the journal stores.
func TermOf(term roster.Term) Term {
	return Term{Roster: term.Members, Quorum: term.Quorum}
}

// RosterTerm is the reverse of TermOf.
func RosterTerm(recorded Term) roster.Term {
	return roster.Plain(recorded.Roster, recorded.Quorum).Periods()[0].Term
}

// StillCounts reports whether a certificate in the journal still has the quorum of its round. It can lose its
// quorum only when a new roster file arrives late.
func StillCounts(policy *consensus.Policy, c *consensus.Certificate) bool {
	members := policy.Members()
	return !members.Dated() || consensus.HasQuorum(c.Attestations, members.At(c.Round.Start()))
}

// EarlierLists is the history of the plain lists that a node has run with. It is empty with a roster file, which has
// its own history.
type EarlierLists struct {
	earlier   []Era           // oldest first
	knownFrom consensus.Round // membership before this round is unknown
}

// LoadEarlierLists records in the journal that the configured list applies from round running onward, and returns the
// earlier lists. The result is usable even on error, so that a node can start with a full disk.
func LoadEarlierLists(
	ctx context.Context, journal *Journal, policy *consensus.Policy, running consensus.Round,
) (EarlierLists, error) {
	if policy.Members().Dated() {
		_, err := journal.Begin(ctx, Term{}, running) // ends the previous list's era
		return EarlierLists{}, err
	}
	earlier, err := journal.Begin(ctx, TermOf(policy.In(running)), running)
	knownFrom := running
	if len(earlier) > 0 {
		knownFrom = earlier[0].Until
	}
	// Round 0 means that the clock had not been set yet, so treat all rounds as unknown.
	return EarlierLists{earlier: earlier, knownFrom: cmp.Or(knownFrom, math.MaxInt64)}, err
}

// NameQuorum reports whether a row's signers form a quorum of an earlier list that applied in or after the
// row's round. It does not verify signatures.
func (l EarlierLists) NameQuorum(row *consensus.Row) bool {
	return slices.ContainsFunc(l.earlier, func(era Era) bool {
		then := RosterTerm(era.Term)
		return row.Round() <= era.Until && !then.Open && consensus.HasQuorum(row.SignData, then)
	})
}

// Unknown reports whether a round predates the node's membership history.
func (l EarlierLists) Unknown(round consensus.Round) bool { return round < l.knownFrom }
