package node

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// AnswerAt is like PriceAt, but also reports whether the answer can no longer change, and the round time of the oldest
// pending price of any pair. That time is zero if there is none, and ignores prices that the database rejected.
func (n *Node) AnswerAt(
	ctx context.Context, pair price.Pair, at time.Time,
) (row consensus.Row, final bool, pendingSince time.Time, err error) {
	// Read before the lookup, or a catch-up could finish in between and vouch for a row that it has just superseded.
	caughtUp, mayLack := n.syncer.CaughtUp(), n.gaps.MayLack()
	signed, journalErr := n.signedAt(ctx, pair, at)
	if row, err = n.storedOrSigned(ctx, pair, at, signed, journalErr); err != nil {
		return row, false, time.Time{}, err
	}

	round := n.policy.RoundAt(at)
	// A member accepts signatures for GP_CLOCKSKEW after the round ends, and its clock may be that far behind.
	closed := round.Start().Add(n.policy.Interval + 2*n.policy.ClockSkew)
	switch {
	case row.CreatedTime.IsZero(): // pending
	case row.Round() == round:
		final = true
	case !caughtUp.After(closed):
		n.syncer.ConfirmSoon()
	case journalErr == nil && n.members.MayWrite(n.now()): // with an outdated roster, a catch-up ignores certificates
		final = n.syncer.WitnessesNeeded() == 0 || !mayLack(row.Round(), round)
	}
	// Read after the lookup, so that every price that the node had by then is either covered or already stored.
	if journalErr == nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), journalTimeout)
		defer cancel()
		pendingSince, _ = n.journal.PendingSince(ctx) // without the journal, no lookup could find those prices
	}
	return row, final, pendingSince, nil
}
