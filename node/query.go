package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

var (
	_ api.Node       = (*Node)(nil)
	_ api.SeriesNode = (*Node)(nil)
)

// Policy returns the settings that decide about prices. Its fields Roster and Quorum are those of the running
// round.
func (n *Node) Policy() consensus.Policy {
	term := n.runningTerm()
	policy := n.policy
	policy.Roster = term.Members
	policy.Quorum = term.Quorum
	return policy
}

// Feed returns what /v1/stream sends.
func (n *Node) Feed() *api.Feed { return n.feed }

// Recorded reports whether the node's source replays recorded prices.
func (n *Node) Recorded() bool { return n.lastFetch.isReplay() }

// Pairs returns the pairs in the order of GP_PAIRS. The caller must not change the list.
func (n *Node) Pairs() []price.Pair { return n.listedPairs }

// listPairs returns the pairs of the settings as an order lists them, and then those that it lacks. A nil
// order is that of GP_PAIRS.
func listPairs(cfg config.Config, order []price.Pair) []price.Pair {
	if order == nil {
		order = cfg.PairOrder()
	}
	var listed []price.Pair
	for _, pair := range slices.Concat(order, cfg.Pairs) {
		if slices.Contains(cfg.Pairs, pair) && !slices.Contains(listed, pair) {
			listed = append(listed, pair)
		}
	}
	return listed
}

// MadeUp reports whether the node's source invents the prices of a pair.
func (n *Node) MadeUp(pair price.Pair) bool { return n.lastFetch.isMadeUp(pair) }

// Series returns the stored prices of the node's network.
func (n *Node) Series() *store.Series { return n.series }

// Network returns what the node knows of the members of its network.
func (n *Node) Network() members.Network { return n.link.survey() }

// Latest returns the present price of a pair, from memory. An empty pair stands for the first of GP_PAIRS
// by the alphabet. Errors wrap api.ErrNotFound.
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

// StoredPrices returns a page of the price store.
func (n *Node) StoredPrices(ctx context.Context, q store.Query) (store.Page, error) {
	q.Network = n.cfg.Network
	return n.prices.List(ctx, q)
}

// storePatience is how long Price waits for the store if the journal can answer instead.
const storePatience = 2 * time.Second

// Price returns one price from the price store. A recent price comes from the journal if the store lacks it
// or does not answer. Errors wrap api.ErrNotFound.
func (n *Node) Price(ctx context.Context, id signing.Digest) (row consensus.Row, stored bool, err error) {
	recent := n.history.Rounds(nil, history.Query{ID: id[:], Limit: 1}, n.now())
	storeCtx := ctx
	if len(recent) > 0 {
		var cancel context.CancelFunc
		storeCtx, cancel = context.WithTimeout(ctx, storePatience)
		defer cancel()
	}
	inStore, err := n.prices.Price(storeCtx, id)
	if err == nil && inStore != nil {
		return *inStore, true, nil
	}
	if len(recent) > 0 {
		inJournal, journalErr := n.priceInJournal(ctx, recent[0].Round, id)
		if inJournal != nil {
			return *inJournal, false, nil
		}
		err = errors.Join(err, journalErr)
	}
	if err == nil {
		err = fmt.Errorf("%w: neither the price store nor this node has %s", api.ErrNotFound, id)
	}
	return consensus.Row{}, false, err
}

// priceInJournal returns the row of a price, or nil.
func (n *Node) priceInJournal(
	ctx context.Context, round consensus.Round, id signing.Digest,
) (*consensus.Row, error) {
	certificates, err := n.journal.Certificates(ctx, round, round, maxRivals)
	if err != nil {
		return nil, err
	}
	for _, kept := range certificates {
		for _, answer := range kept.Answers {
			if answer.ID == id {
				return new(kept.Row(n.cfg.Network, answer.Pair)), nil
			}
		}
	}
	return nil, nil
}

// Rounds returns rounds from memory, the newest first. An older round comes from the journal, if the query
// names it by its time or by the whole id of a price. Memory answers even if ctx has ended.
func (n *Node) Rounds(ctx context.Context, q history.Query) ([]history.Round, error) {
	rounds := n.history.Rounds(n.engine.Attempts(), q, n.now())
	if len(rounds) > 0 {
		return rounds, nil
	}
	if q.Round != nil {
		return n.roundInJournal(ctx, *q.Round)
	}
	if len(q.ID) != len(signing.Digest{}) {
		return nil, nil
	}
	row, err := n.prices.Price(ctx, signing.Digest(q.ID))
	if err != nil || row == nil {
		return nil, err
	}
	return n.roundInJournal(ctx, row.Round())
}

func (n *Node) roundInJournal(ctx context.Context, round consensus.Round) ([]history.Round, error) {
	list, err := n.journal.Certificates(ctx, round, round, maxRivals)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	then := n.policy // with a roster file it ignores the two fields
	then.Roster = list[0].Term.Roster
	then.Quorum = list[0].Term.Quorum
	var certificates []*consensus.Certificate
	var stored []history.StoredPrice
	for _, kept := range slices.Backward(list) {
		certificates = append(certificates, kept.Certificate)
		stored = append(stored, storedPrices(kept)...)
	}
	return history.FromCertificates(then, certificates, stored, n.now()), nil
}

// PriceAt returns the stored price of the newest round that began at or before a time. Rows that lack the
// quorum of their round are passed over. If the node can't know who counted then, it says so instead of
// giving an older price. Errors wrap api.ErrNotFound.
func (n *Node) PriceAt(ctx context.Context, pair price.Pair, at time.Time) (consensus.Row, error) {
	signatures := consensus.NewVerifier(func(signing.Address) bool { return true }, 0)
	var undecided []consensus.Row // by signers who may have been members; at most maxRivals
	for row, err := range n.rowsUntil(ctx, pair, at) {
		if err != nil {
			return consensus.Row{}, err
		}
		if !n.namesQuorum(&row) {
			if n.mayBeOfUnknownMembers(row.Round()) && len(undecided) < maxRivals {
				undecided = append(undecided, row)
			}
			continue
		}
		if signatures.Verify(&row) != nil {
			continue
		}
		for _, newer := range undecided {
			if newer.Round() > row.Round() && signatures.Verify(&newer) == nil {
				return consensus.Row{}, unknownMembersError(&newer)
			}
		}
		return row, nil
	}
	return consensus.Row{}, fmt.Errorf(
		"%w: the price store has no older price of %s by members that this node knows", api.ErrNotFound, pair)
}

// rowsUntil yields the rows of the rounds that began at or before a time, the newest first, of two pages.
// If entries can't be read, it ends with an error that says so.
func (n *Node) rowsUntil(ctx context.Context, pair price.Pair, at time.Time) iter.Seq2[consensus.Row, error] {
	nextSecond := at.Truncate(time.Second).Add(time.Second)
	query := store.Query{Network: n.cfg.Network, Pair: pair, Until: nextSecond}
	return func(yield func(consensus.Row, error) bool) {
		// The second page is larger: the first may be full of false rows.
		unreadable := 0
		for _, limit := range []int{maxRivals, store.MaxRows} {
			query.Limit = limit
			page, err := n.prices.List(ctx, query)
			if err != nil {
				yield(consensus.Row{}, err)
				return
			}
			for _, row := range page.Rows {
				if !yield(row, nil) {
					return
				}
			}
			unreadable += page.Junk
			if page.Next == "" {
				break
			}
			query.Below = page.Next
		}
		if unreadable > 0 {
			yield(consensus.Row{}, fmt.Errorf("%w: no older price of %s was found, but %d entries can't be read",
				api.ErrNotFound, pair, unreadable))
		}
	}
}

// namesQuorum reports whether a row names a quorum of its round. It verifies no signature, so rows of
// strangers cost next to nothing.
func (n *Node) namesQuorum(row *consensus.Row) bool {
	return consensus.HasQuorum(row.SignData, n.policy.In(row.Round())) || n.earlier.NameQuorum(row)
}

// mayBeOfUnknownMembers reports whether a round exists, but is too old for the node to know its members.
func (n *Node) mayBeOfUnknownMembers(round consensus.Round) bool {
	_, _, exists := n.policy.Times(consensus.Attempt{Round: round})
	return exists && n.earlier.Unknown(round)
}

func unknownMembersError(row *consensus.Row) error {
	return fmt.Errorf("%w: the price of %s at %s is not by a quorum that this node knows; if the members have "+
		"changed, give GP_SIGNERS a roster with dates",
		api.ErrNotFound, row.Pair, global.RFC3339(row.RoundTime.Time))
}
