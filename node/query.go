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
	"github.com/gossip-price/gossip-price/node/internal/past"
	"github.com/gossip-price/gossip-price/node/members"
)

var (
	_ api.Node       = (*Node)(nil)
	_ api.SeriesNode = (*Node)(nil)
)

// Policy returns the node's consensus policy, with Roster and Quorum set for the current round.
func (n *Node) Policy() consensus.Policy {
	term := n.currentTerm()
	policy := n.policy
	policy.Roster = term.Members
	policy.Quorum = term.Quorum
	return policy
}

// Feed returns the event feed behind /v1/stream.
func (n *Node) Feed() *api.Feed { return n.feed }

// Recorded reports whether the node's source replays recorded prices.
func (n *Node) Recorded() bool { return n.lastFetch.isReplay() }

// Pairs returns the pairs in GP_PAIRS order. The caller must not modify the slice.
func (n *Node) Pairs() []price.Pair { return n.listedPairs }

// listPairs returns the configured pairs in the given order, followed by any that order omits. A nil order
// means the order of GP_PAIRS.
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

// MadeUp reports whether the node's source generates synthetic prices for a pair.
func (n *Node) MadeUp(pair price.Pair) bool { return n.lastFetch.isSynthetic(pair) }

// Series returns the time series of the network's stored prices.
func (n *Node) Series() *store.Series { return n.series }

// Network returns the node's view of its network.
func (n *Node) Network() members.Network { return n.monitor.network(0) }

// Latest returns a pair's current price from memory. An empty pair means the alphabetically first pair in
// GP_PAIRS. Errors wrap api.ErrNotFound, and come with a result in which only Halted is set.
func (n *Node) Latest(pair price.Pair) (history.Latest, error) {
	if pair == "" {
		pair = n.policy.Pairs[0]
	}
	latest, ok := n.history.Latest(pair, n.now())
	switch {
	case ok:
		return latest, nil
	case latest.Halted: // released TypeScript and Python clients look for " is halted"
		return latest, fmt.Errorf("%w: %s is halted, and this node has no recent price for it", api.ErrNotFound, pair)
	}
	return latest, fmt.Errorf("%w: this node has no price for %s yet", api.ErrNotFound, pair)
}

// StoredPrices returns one page of rows from the database.
func (n *Node) StoredPrices(ctx context.Context, q store.Query) (store.Page, error) {
	q.Network = n.cfg.Network
	return n.prices.List(ctx, q)
}

// fallbackTimeout is how long Price and PriceAt wait for the database when they can fall back to the journal.
const fallbackTimeout = 2 * time.Second

// Price looks up a price by ID in the database. For a recent price, it falls back to the journal if the
// database doesn't have the row or doesn't respond. If neither has the price, the error wraps
// api.ErrNotFound.
func (n *Node) Price(ctx context.Context, id signing.Digest) (row consensus.Row, stored bool, err error) {
	recent := n.history.Rounds(nil, history.Query{ID: id[:], Limit: 1}, n.now())
	storeCtx := ctx
	if len(recent) > 0 {
		var cancel context.CancelFunc
		storeCtx, cancel = context.WithTimeout(ctx, fallbackTimeout)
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
		err = fmt.Errorf("%w: price %s is neither in the database nor in this node's recent rounds", api.ErrNotFound, id)
	}
	return consensus.Row{}, false, err
}

// priceInJournal builds a price's row from the journal. It returns nil if the journal doesn't have the price.
func (n *Node) priceInJournal(
	ctx context.Context, round consensus.Round, id signing.Digest,
) (*consensus.Row, error) {
	certificates, err := n.journal.Certificates(ctx, round, round, maxPerRound)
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

// Rounds returns recent rounds from memory, newest first. If the query selects an older round by time or by a
// full price ID, that round is read from the journal. Lookups in memory succeed even if ctx is canceled.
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
	list, err := n.journal.Certificates(ctx, round, round, maxPerRound)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	then := n.policy // a policy with a roster file ignores the two fields set below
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

// journalTimeout is how long PriceAt waits for the journal.
const journalTimeout = 2 * time.Second

// PriceAt returns the price for the newest round that began at or before at, from the database or the journal. A
// row that isn't known to be stored has no CreatedTime. PriceAt skips rows that weren't signed by their round's
// quorum. If the node can't tell who the members were for a newer row, it returns an error instead of an older
// price. If there is no price to return, the error wraps api.ErrNotFound.
//
// If the database or the journal is unavailable and may have a newer price than the other, PriceAt fails. It reads
// the journal even if ctx is canceled.
func (n *Node) PriceAt(ctx context.Context, pair price.Pair, at time.Time) (consensus.Row, error) {
	signed, journalErr := n.signedAt(ctx, pair, at)
	return n.storedOrSigned(ctx, pair, at, signed, journalErr)
}

// storedOrSigned combines the results of signedAt with the database's price at the same time.
func (n *Node) storedOrSigned(
	ctx context.Context, pair price.Pair, at time.Time, signed *consensus.Row, journalErr error,
) (consensus.Row, error) {
	// An earlier round won't do, because the journal may have a gap that only the database fills.
	canFallBack := signed != nil && n.isInRoundOf(signed, at)
	if canFallBack {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, fallbackTimeout)
		defer cancel()
	}
	row, err := n.firstValid(pair, withRow(n.rowsUntil(ctx, pair, at), signed))
	databaseFailed := err != nil && !errors.Is(err, api.ErrNotFound)
	if databaseFailed && canFallBack {
		return *signed, nil
	}
	if journalErr != nil && !n.databaseSuffices(&row, at) {
		return consensus.Row{}, fmt.Errorf("look for a pending price: %w", journalErr)
	}
	return row, err
}

// signedAt returns the journal's price at a time, or nil.
func (n *Node) signedAt(ctx context.Context, pair price.Pair, at time.Time) (*consensus.Row, error) {
	if err := n.journal.Stalled(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), journalTimeout)
	defer cancel()
	row, err := past.Price(ctx, n.journal, &n.policy, pair, at)
	if row == nil || !n.namesQuorum(row) {
		return nil, err
	}
	return row, nil
}

// databaseSuffices reports whether the database's price at a time, which may be zero, can be served without the
// journal.
func (n *Node) databaseSuffices(stored *consensus.Row, at time.Time) bool {
	return n.isInRoundOf(stored, at) || n.writer.State().Backlog.Stored >= n.policy.RoundAt(at)
}

func (n *Node) isInRoundOf(row *consensus.Row, at time.Time) bool {
	return !row.RoundTime.Before(n.policy.RoundAt(at).Start())
}

// withRow inserts a row from the journal, unless it is nil, into the result of rowsUntil. It follows the stored rows
// of its own round, which win (rule 4.11), and ends the sequence.
func withRow(stored iter.Seq2[consensus.Row, error], signed *consensus.Row) iter.Seq2[consensus.Row, error] {
	if signed == nil {
		return stored
	}
	return func(yield func(consensus.Row, error) bool) {
		for row, err := range stored {
			isOlder := err == nil && row.Round() < signed.Round()
			if isOlder || errors.Is(err, api.ErrNotFound) {
				break
			}
			if !yield(row, err) {
				return
			}
		}
		yield(*signed, nil)
	}
}

// firstValid returns the first of a pair's rows that was signed by its round's quorum.
func (n *Node) firstValid(pair price.Pair, rows iter.Seq2[consensus.Row, error]) (consensus.Row, error) {
	signatures := consensus.NewVerifier(func(signing.Address) bool { return true }, 0)
	var undecided []consensus.Row // rows whose signers may have been members; at most maxPerRound
	for row, err := range rows {
		if err != nil {
			return consensus.Row{}, err
		}
		if !n.namesQuorum(&row) {
			if n.predatesKnownMembers(row.Round()) && len(undecided) < maxPerRound {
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
		"%w: no %s price signed by known members at or before that time", api.ErrNotFound, pair)
}

// rowsUntil yields up to two pages of rows for rounds that began at or before at, newest first. If it skipped
// unreadable rows, it ends with an error that counts them.
func (n *Node) rowsUntil(ctx context.Context, pair price.Pair, at time.Time) iter.Seq2[consensus.Row, error] {
	nextSecond := at.Truncate(time.Second).Add(time.Second)
	query := store.Query{Network: n.cfg.Network, Pair: pair, Until: nextSecond}
	return func(yield func(consensus.Row, error) bool) {
		// The second page is larger, because the first may be full of invalid rows.
		unreadable := 0
		for _, limit := range []int{maxPerRound, store.MaxRows} {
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
			yield(consensus.Row{}, fmt.Errorf("%w: no %s price at or before that time (skipped %s)",
				api.ErrNotFound, pair, global.Plural(unreadable, "unreadable row")))
		}
	}
}

// namesQuorum reports whether a row's claimed signers form a quorum for its round. It doesn't verify
// signatures, so rows from non-members are cheap to reject.
func (n *Node) namesQuorum(row *consensus.Row) bool {
	return consensus.HasQuorum(row.SignData, n.policy.In(row.Round())) || n.earlier.NameQuorum(row)
}

// predatesKnownMembers reports whether round is a valid round that is too old for the node to know its
// members.
func (n *Node) predatesKnownMembers(round consensus.Round) bool {
	_, _, exists := n.policy.Times(consensus.Attempt{Round: round})
	return exists && n.earlier.Unknown(round)
}

func unknownMembersError(row *consensus.Row) error {
	return fmt.Errorf("%w: the %s price at %s was not signed by a quorum of known members; if the members have "+
		"changed, set GP_SIGNERS to a roster file with dates",
		api.ErrNotFound, row.Pair, global.RFC3339(row.RoundTime.Time))
}
