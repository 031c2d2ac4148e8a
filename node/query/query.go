// Package query finds a node's prices and rounds for the API, in memory, in the journal or in the database. It may read
// from the engine, storage, repair and node/status, and use the API's types, but writes nothing.
package query

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/store/writer"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/node/repair/catchup"
	"github.com/gossip-price/gossip-price/node/repair/gaps"
	"github.com/gossip-price/gossip-price/node/status/history"
)

// Reader answers queries about a node's prices and rounds. Its methods are safe for concurrent use.
type Reader struct {
	environment.Env
	Journal *store.Journal
	Prices  store.Prices
	Earlier store.EarlierLists
	Engine  *consensus.Engine
	History *history.History
	Members *membership.Members
	Writer  *writer.Writer
	Syncer  *catchup.Syncer
	Gaps    *gaps.Finder
}

// Latest returns a pair's current price from memory. An empty pair means the alphabetically first pair in
// GP_PAIRS. Errors wrap api.ErrNotFound, and come with a result in which only Halted and Filling are set.
func (r *Reader) Latest(pair price.Pair) (history.Latest, error) {
	if pair == "" {
		pair = r.Policy.Pairs[0]
	}
	latest, ok := r.History.Latest(pair, r.Now())
	switch {
	case ok:
		return latest, nil
	case !slices.Contains(r.Policy.Pairs, pair):
		return latest, fmt.Errorf("%w: %s is not in this node's GP_PAIRS; if the pair was retired, "+
			"its stored prices are at /v1/prices?pair=%[2]s", api.ErrNotFound, pair)
	case latest.Halted:
		return latest, fmt.Errorf("%w: %s is halted, and this node has no recent price for it", api.ErrNotFound, pair)
	}
	return latest, fmt.Errorf("%w: this node has no price for %s yet", api.ErrNotFound, pair)
}

// StoredPrices returns one page of rows from the database.
func (r *Reader) StoredPrices(ctx context.Context, q store.Query) (store.Page, error) {
	q.Network = r.Config.Network
	return r.Prices.List(ctx, q)
}

// SignedPrices is like StoredPrices, but includes the node's pending prices, which have no CreatedTime. It fails if
// either the database or the journal is unavailable.
func (r *Reader) SignedPrices(ctx context.Context, q store.Query) (store.Page, error) {
	q.Network = r.Config.Network
	return r.Journal.ListWithPending(ctx, r.Prices, q, r.namesQuorum)
}

// fallbackTimeout is how long Price and PriceAt wait for the database when they can fall back to the journal.
const fallbackTimeout = 2 * time.Second

// Price looks up a price by ID in the database. For a recent price, it falls back to the journal if the
// database doesn't have the row or doesn't respond. If neither has the price, the error wraps
// api.ErrNotFound.
func (r *Reader) Price(ctx context.Context, id signing.Digest) (row consensus.Row, stored bool, err error) {
	recent := r.History.Rounds(nil, history.Query{ID: id[:], Limit: 1}, r.Now())
	storeCtx := ctx
	if len(recent) > 0 {
		var cancel context.CancelFunc
		storeCtx, cancel = context.WithTimeout(ctx, fallbackTimeout)
		defer cancel()
	}
	inStore, err := r.Prices.Price(storeCtx, id)
	if err == nil && inStore != nil {
		return *inStore, true, nil
	}
	if len(recent) > 0 {
		inJournal, journalErr := r.priceInJournal(ctx, recent[0].Round, id)
		if inJournal != nil {
			return *inJournal, false, nil
		}
		err = errors.Join(err, journalErr)
	}
	if err == nil {
		err = fmt.Errorf("%w: price %s is neither in the database nor in this node's recent rounds", api.ErrNotFound, id)
	}
	return consensus.Row{}, false, err
}

// priceInJournal builds a price's row from the journal. It returns nil if the journal doesn't have the price.
func (r *Reader) priceInJournal(
	ctx context.Context, round consensus.Round, id signing.Digest,
) (*consensus.Row, error) {
	certificates, err := r.Journal.Certificates(ctx, round, round, store.MaxPerRound)
	if err != nil {
		return nil, err
	}
	for _, kept := range certificates {
		for _, answer := range kept.Answers {
			if answer.ID == id {
				return new(kept.Row(r.Config.Network, answer.Pair)), nil
			}
		}
	}
	return nil, nil
}

// Rounds returns recent rounds from memory, newest first. If the query selects an older round by time or by a
// full price ID, that round is read from the journal. Lookups in memory succeed even if ctx is canceled.
func (r *Reader) Rounds(ctx context.Context, q history.Query) ([]history.Round, error) {
	rounds := r.History.Rounds(r.Engine.Attempts(), q, r.Now())
	if len(rounds) > 0 {
		return rounds, nil
	}
	if q.Round != nil {
		return r.roundInJournal(ctx, *q.Round, q.Pair)
	}
	if len(q.ID) != len(signing.Digest{}) {
		return nil, nil
	}
	row, err := r.Prices.Price(ctx, signing.Digest(q.ID))
	if err != nil || row == nil {
		return nil, err
	}
	return r.roundInJournal(ctx, row.Round(), q.Pair)
}

func (r *Reader) roundInJournal(ctx context.Context, round consensus.Round, pair price.Pair) ([]history.Round, error) {
	list, err := r.Journal.Certificates(ctx, round, round, store.MaxPerRound)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	then := r.Policy // a policy with a roster file ignores the two fields set below
	then.Roster = list[0].Term.Roster
	then.Quorum = list[0].Term.Quorum
	var certificates []*consensus.Certificate
	var stored []history.StoredPrice
	for _, kept := range slices.Backward(list) {
		certificates = append(certificates, kept.Certificate)
		stored = append(stored, history.StoredPrices(kept)...)
	}
	return history.FromCertificates(then, certificates, stored, pair, r.Now()), nil
}
