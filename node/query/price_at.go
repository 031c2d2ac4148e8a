package query

import (
	"cmp"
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
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

// journalTimeout is how long PriceAt waits for the journal.
const journalTimeout = 2 * time.Second

// PriceAt returns the price for the newest round that began at or before at, from the database or the journal. A
// row that isn't known to be stored has no CreatedTime. PriceAt skips rows that weren't signed by their round's
// quorum. If the node can't tell who the members were for a newer row, it returns an error instead of an older
// price. If there is no price to return, the error wraps api.ErrNotFound.
//
// If the database or the journal is unavailable and may have a newer price than the other, PriceAt fails. It reads
// the journal even if ctx is canceled.
func (r *Reader) PriceAt(ctx context.Context, pair price.Pair, at time.Time) (consensus.Row, error) {
	signed, journalErr := r.signedAt(ctx, pair, at)
	return r.storedOrSigned(ctx, pair, at, signed, journalErr)
}

// AnswerAt is like PriceAt, but also reports whether the answer can no longer change, and the round time of the oldest
// pending price of any pair. That time is zero if there is none, and ignores prices that the database rejected.
func (r *Reader) AnswerAt(
	ctx context.Context, pair price.Pair, at time.Time,
) (row consensus.Row, final bool, pendingSince time.Time, err error) {
	// Read before the lookup, or a catch-up could finish in between and vouch for a row that it has just superseded.
	evidence, mayLack := r.Syncer.Evidence(), r.Gaps.MayLack()
	signed, journalErr := r.signedAt(ctx, pair, at)
	if row, err = r.storedOrSigned(ctx, pair, at, signed, journalErr); err != nil {
		return row, false, time.Time{}, err
	}

	later := finality.Range{First: row.Round() + 1, Last: consensus.Round(at.Unix())} // a price there would replace it
	switch {
	case row.CreatedTime.IsZero(): // pending
	case r.roundContains(ctx, &row, at):
		final = true
	case !evidence.HasAll(later):
		r.Syncer.GatherWitnessesSoon(later)
	case journalErr == nil && r.Members.MayWrite(r.Now()): // with an outdated roster, a catch-up ignores certificates
		final = evidence.IsAlone() || !mayLack(row.Round(), r.Policy.RoundAt(at))
	}
	// Read after the lookup, so that every price that the node had by then is either covered or already stored.
	if journalErr == nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), journalTimeout)
		defer cancel()
		pendingSince, _ = r.Journal.PendingSince(ctx) // without the journal, no lookup could find those prices
	}
	return row, final, pendingSince, nil
}

// roundContains reports whether a row's round is known to last until at. It isn't if the database's previous row is from
// a round of another interval, because other members may still be signing such rounds.
func (r *Reader) roundContains(ctx context.Context, row *consensus.Row, at time.Time) bool {
	if at.Sub(row.RoundTime.Time) < time.Second { // no round is shorter
		return true
	}
	if r.Policy.RoundAt(at) != row.Round() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, fallbackTimeout)
	defer cancel()
	query := store.Query{Network: r.Config.Network, Pair: row.Pair, Until: row.RoundTime.Time, Limit: 1}
	previous, err := r.Prices.List(ctx, query)
	isOffGrid := func(other consensus.Row) bool { return r.Policy.RoundAt(other.RoundTime.Time) != other.Round() }
	return err == nil && !slices.ContainsFunc(previous.Rows, isOffGrid)
}

// storedOrSigned combines the results of signedAt with the database's price at the same time.
func (r *Reader) storedOrSigned(
	ctx context.Context, pair price.Pair, at time.Time, signed *consensus.Row, journalErr error,
) (consensus.Row, error) {
	// An earlier round won't do, because the journal may have a gap that only the database fills.
	canFallBack := signed != nil && r.isInRoundOf(signed, at)
	if canFallBack {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, fallbackTimeout)
		defer cancel()
	}
	row, err := r.firstValid(pair, withRow(r.rowsUntil(ctx, pair, at), signed))
	databaseFailed := err != nil && !errors.Is(err, api.ErrNotFound)
	if databaseFailed && canFallBack {
		return *signed, nil
	}
	if journalErr != nil && !r.databaseSuffices(&row, at) {
		return consensus.Row{}, fmt.Errorf("look for a pending price: %w", journalErr)
	}
	return row, err
}

// signedAt returns the journal's price at a time, or nil.
func (r *Reader) signedAt(ctx context.Context, pair price.Pair, at time.Time) (*consensus.Row, error) {
	if err := r.Journal.Stalled(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), journalTimeout)
	defer cancel()
	row, err := r.journalPriceAt(ctx, pair, at)
	if row == nil || !r.namesQuorum(row) {
		return nil, err
	}
	return row, nil
}

// databaseSuffices reports whether the database's price at a time, which may be zero, can be served without the
// journal.
func (r *Reader) databaseSuffices(stored *consensus.Row, at time.Time) bool {
	return r.isInRoundOf(stored, at) || r.Writer.State().Backlog.Stored >= r.Policy.RoundAt(at)
}

func (r *Reader) isInRoundOf(row *consensus.Row, at time.Time) bool {
	return !row.RoundTime.Before(r.Policy.RoundAt(at).Start())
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
func (r *Reader) firstValid(pair price.Pair, rows iter.Seq2[consensus.Row, error]) (consensus.Row, error) {
	signatures := consensus.NewVerifier(func(signing.Address) bool { return true }, 0)
	var undecided []consensus.Row // rows whose signers may have been members; at most store.MaxPerRound
	for row, err := range rows {
		if err != nil {
			return consensus.Row{}, err
		}
		if !r.namesQuorum(&row) {
			if r.predatesKnownMembers(row.Round()) && len(undecided) < store.MaxPerRound {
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
func (r *Reader) rowsUntil(ctx context.Context, pair price.Pair, at time.Time) iter.Seq2[consensus.Row, error] {
	nextSecond := at.Truncate(time.Second).Add(time.Second)
	query := store.Query{Network: r.Config.Network, Pair: pair, Until: nextSecond}
	return func(yield func(consensus.Row, error) bool) {
		// The second page is larger, because the first may be full of invalid rows.
		unreadable := 0
		for _, limit := range []int{store.MaxPerRound, store.MaxRows} {
			query.Limit = limit
			page, err := r.Prices.List(ctx, query)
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

// IsSigned reports whether a row was signed by its round's quorum.
func (r *Reader) IsSigned(row *consensus.Row) bool {
	return r.namesQuorum(row) && consensus.NewVerifier(func(signing.Address) bool { return true }, 0).Verify(row) == nil
}

// namesQuorum reports whether a row's claimed signers form a quorum for its round. It doesn't verify
// signatures, so rows from non-members are cheap to reject.
func (r *Reader) namesQuorum(row *consensus.Row) bool {
	return consensus.HasQuorum(row.SignData, r.Policy.In(row.Round())) || r.Earlier.NameQuorum(row)
}

// predatesKnownMembers reports whether round is a valid round that is too old for the node to know its
// members.
func (r *Reader) predatesKnownMembers(round consensus.Round) bool {
	_, _, exists := r.Policy.Times(consensus.Attempt{Round: round})
	return exists && r.Earlier.Unknown(round)
}

func unknownMembersError(row *consensus.Row) error {
	return fmt.Errorf("%w: the %s price at %s was not signed by a quorum of known members; if the members have "+
		"changed, set GP_SIGNERS to a roster file with dates",
		api.ErrNotFound, row.Pair, global.RFC3339(row.RoundTime.Time))
}

// nearbyRounds is how many rounds journalPriceAt lists one by one. Beyond that, it searches by set of pairs, so that
// a pair without recent prices doesn't cost a scan of the journal.
const nearbyRounds = 256

// journalPriceAt returns a pair's row for the last round in the journal that began at or before at, whether it is
// stored or pending. It returns nil if there is none.
func (r *Reader) journalPriceAt(ctx context.Context, pair price.Pair, at time.Time) (*consensus.Row, error) {
	if at.Unix() < 0 {
		return nil, nil
	}
	newest, err := r.Journal.Certificates(ctx, 0, consensus.Round(at.Unix()), 1)
	if err != nil || len(newest) == 0 {
		return nil, err
	}
	if row := r.rowOf(newest, pair); row != nil {
		return row, nil
	}

	until := newest[0].Round
	from := until - min(until, nearbyRounds*consensus.Round(r.Policy.Interval/time.Second))
	nearby, err := r.Journal.Index(ctx, from, until)
	if err != nil {
		return nil, err
	}
	if row, err := r.newestRow(ctx, pair, nearby); row != nil || err != nil {
		return row, err
	}
	older, err := r.Journal.LastOfEachScope(ctx, 0, from)
	if err != nil {
		return nil, err
	}
	return r.newestRow(ctx, pair, older)
}

// newestRow returns the pair's row from the newest of the entries that has one, or nil.
func (r *Reader) newestRow(ctx context.Context, pair price.Pair, entries []store.Entry) (*consensus.Row, error) {
	slices.SortFunc(entries, func(a, b store.Entry) int { return cmp.Compare(b.Round, a.Round) })
	for _, entry := range entries {
		if _, found := slices.BinarySearch(entry.Pairs, pair); !found {
			continue
		}
		certificates, err := r.Journal.Certificates(ctx, entry.Round, entry.Round, store.MaxRows)
		if err != nil {
			return nil, err
		}
		if row := r.rowOf(certificates, pair); row != nil {
			return row, nil
		}
	}
	return nil, nil
}

// rowOf returns the pair's row from the certificates of one round, or nil.
func (r *Reader) rowOf(certificates []store.Kept, pair price.Pair) *consensus.Row {
	for _, kept := range certificates {
		if !slices.Contains(kept.Pairs, pair) || !store.StillCounts(&r.Policy, kept.Certificate) {
			continue
		}
		if stored := kept.Rows[pair]; stored != nil { // rule 4.11: the database's row wins
			return stored
		}
		return new(kept.Row(r.Policy.Network, pair))
	}
	return nil
}
