package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// This file answers what api.Node asks.

var _ api.Node = (*Node)(nil)

// Policy returns the settings that decide about prices.
func (n *Node) Policy() consensus.Policy { return n.policy }

// Feed returns what /v1/stream sends.
func (n *Node) Feed() *api.Feed { return n.feed }

// Recorded reports whether the node's source replays recorded prices.
func (n *Node) Recorded() bool {
	last := n.observer.last.Load()
	return last != nil && last.Recorded
}

// Latest returns the price of a pair at present; of an empty pair that of the first one. Errors wrap api.ErrNotFound.
func (n *Node) Latest(pair price.Pair) (history.Latest, error) {
	if pair == "" {
		pair = n.policy.Pairs[0]
	}
	latest, ok := n.history.Latest(pair, n.now())
	if !ok {
		return latest, fmt.Errorf("%w: this node has no price of %s yet", api.ErrNotFound, pair)
	}
	return latest, nil
}

// maxRivals bounds the rows of a pair that are looked at for one price: more than one in a round is rare.
const maxRivals = 16

// PriceAt returns the stored price of the newest round that began at or before a time. Errors wrap api.ErrNotFound.
func (n *Node) PriceAt(ctx context.Context, pair price.Pair, at time.Time) (consensus.Row, error) {
	verifier := consensus.NewVerifier(n.policy.Member, 0) // counts knows the quorum
	q := store.Query{Network: n.cfg.Network, Pair: pair, Until: at.Truncate(time.Second).Add(time.Second)}
	// The second page is larger: the first may be full of false rows.
	for _, q.Limit = range []int{maxRivals, store.MaxRows} {
		page, err := n.prices.List(ctx, q)
		if err != nil {
			return consensus.Row{}, err
		}
		for _, row := range page.Rows {
			if n.counts(&row) && verifier.Verify(&row) == nil {
				return row, nil
			}
		}
		if q.Below = page.Next; q.Below == "" {
			break
		}
	}
	return consensus.Row{}, fmt.Errorf("%w: the price store has no older price of %s by members that this node knows",
		api.ErrNotFound, pair)
}

// counts reports whether the signers that a row names are a quorum of today's members, or of those in its round. It costs
// next to nothing, and so do rows of strangers.
func (n *Node) counts(row *consensus.Row) bool {
	signed := func(member func(signing.Address) bool) (members int) {
		for _, a := range row.SignData {
			if member(a.Signer) {
				members++
			}
		}
		return members
	}
	return signed(n.policy.Member) >= n.policy.Quorum || slices.ContainsFunc(n.earlier, func(e store.Era) bool {
		then := consensus.Policy{Roster: e.Roster}
		return row.Round() <= e.Until && !then.Open() && signed(then.Member) >= e.Quorum
	})
}

// StoredPrices returns a page of the price store.
func (n *Node) StoredPrices(ctx context.Context, q store.Query) (store.Page, error) {
	q.Network = n.cfg.Network
	return n.prices.List(ctx, q)
}

// Price returns one price, from the price store or, if it is not stored yet, from the journal. Errors wrap
// api.ErrNotFound.
func (n *Node) Price(ctx context.Context, id signing.Digest) (row consensus.Row, stored bool, err error) {
	found, storeErr := n.prices.Price(ctx, id)
	if storeErr == nil && found != nil {
		return *found, true, nil
	}
	for _, round := range n.history.Rounds(nil, history.Query{ID: id[:], Limit: 1}, n.now()) {
		kept, err := n.journal.Certificates(ctx, round.Round, round.Round, maxRivals)
		if err != nil {
			return consensus.Row{}, false, errors.Join(storeErr, err)
		}
		for _, k := range kept {
			for _, a := range k.Answers {
				if a.ID == id {
					return k.Row(n.cfg.Network, a.Pair), false, nil
				}
			}
		}
	}
	if storeErr != nil {
		return consensus.Row{}, false, storeErr
	}
	return consensus.Row{}, false, fmt.Errorf("%w: neither the price store nor this node has %s", api.ErrNotFound, id)
}

// Rounds returns rounds, the newest first: from memory, and those that only the journal has if the query names them.
func (n *Node) Rounds(ctx context.Context, q history.Query) ([]history.Round, error) {
	now := n.now()
	rounds := n.history.Rounds(n.engine.Attempts(), q, now)
	if len(rounds) > 0 {
		return rounds, nil
	}
	if q.Round == nil && len(q.ID) == len(signing.Digest{}) {
		row, err := n.prices.Price(ctx, signing.Digest(q.ID))
		if err != nil || row == nil {
			return nil, err
		}
		q.Round = new(row.Round())
	}
	if q.Round == nil {
		return nil, nil
	}
	kept, err := n.journal.Certificates(ctx, *q.Round, *q.Round, maxRivals)
	if err != nil || len(kept) == 0 {
		return nil, err
	}
	policy := n.policy
	policy.Roster, policy.Quorum = kept[0].Term.Roster, kept[0].Term.Quorum
	var certificates []*consensus.Certificate
	var stored []history.StoredPrice
	for _, k := range slices.Backward(kept) {
		certificates, stored = append(certificates, k.Certificate), append(stored, storedOf(k)...)
	}
	return history.FromCertificates(policy, certificates, stored, now), nil
}

// cleanUp keeps the journal in order, and looks at what takes the database.
func (n *Node) cleanUp(ctx context.Context) {
	n.savePeers(ctx)
	err := n.journal.Prune(ctx, earlier(n.policy.RoundAt(n.now()), n.cfg.Archive))
	if err != nil && ctx.Err() == nil {
		n.log.Warn("keep journal in order", "err", err)
	}
	m := *n.machine.Load()
	if m.Excess, m.Missing, err = n.prices.Rights(ctx); err == nil { // otherwise the check of the store says why
		n.machine.Store(&m)
	}
}

// snapshot returns the facts that the checks judge. It waits for no disk and no network.
func (n *Node) snapshot() health.Snapshot {
	state, peers := n.writer.State(), n.peers.members()
	s := health.Snapshot{
		Now: n.now(), Policy: n.policy, Self: n.key.Address(), Flush: n.cfg.FlushInterval, Peers: len(peers),
		Network: n.surveyNetwork(peers), LastRounds: n.history.LastRounds(), Own: n.history.Own(),
		Sources: n.history.Sources(), Journal: n.keeper.err(), FalseRows: state.False, Machine: *n.machine.Load(),
		Backlog: health.Backlog{Waiting: state.Backlog.Waiting, Refused: state.Backlog.Refused, Reason: state.Backlog.Reason},
	}
	if errors.Is(state.Err, store.ErrJournal) {
		s.Outbox = state.Err
	} else {
		s.Store = state.Err
	}
	if source := n.observer.last.Load(); source != nil {
		s.Source = *source
	}
	if stored := n.lastStored.Load(); stored != nil {
		s.Backlog.Stored = *stored
	}
	if oldest := n.oldestWaiting(); !oldest.IsZero() {
		s.Backlog.Due = oldest.Add(n.cfg.SettlePeriod)
	}
	return s
}

// oldestWaiting returns when about the oldest price was signed that is not known to be in the store. Zero: there is none.
// Half of a quorum of members must say that it is there, or this node have seen it: one liar can't hide a fault.
func (n *Node) oldestWaiting() time.Time {
	state := n.writer.State()
	until, _ := n.members.StoredUntil(state.Store, (n.policy.Quorum+1)/2)
	until = max(until, state.Backlog.Stored)
	next := n.history.NextCertified(until)
	switch {
	case next == 0 || state.Backlog.Waiting == 0:
		return time.Time{}
	case next.Start().After(state.Backlog.Since):
		return next.Start()
	}
	return state.Backlog.Since
}

// Network returns what the node knows of the members of its network.
func (n *Node) Network() members.Network { return n.surveyNetwork(n.peers.members()) }
