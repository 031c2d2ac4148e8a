package past

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// nearbyRounds is how many rounds Price lists one by one. Beyond that, it searches by set of pairs, so that a pair
// without recent prices doesn't cost a scan of the journal.
const nearbyRounds = 256

// Price returns a pair's row for the last round in the journal that began at or before at, whether it is stored or
// pending. It returns nil if there is none.
func Price(
	ctx context.Context, journal *store.Journal, policy *consensus.Policy, pair price.Pair, at time.Time,
) (*consensus.Row, error) {
	if at.Unix() < 0 {
		return nil, nil
	}
	newest, err := journal.Certificates(ctx, 0, consensus.Round(at.Unix()), 1)
	if err != nil || len(newest) == 0 {
		return nil, err
	}
	if row := rowOf(newest, policy, pair); row != nil {
		return row, nil
	}

	until := newest[0].Round
	from := until - min(until, nearbyRounds*consensus.Round(policy.Interval/time.Second))
	nearby, err := journal.Index(ctx, from, until)
	if err != nil {
		return nil, err
	}
	if row, err := newestRow(ctx, journal, policy, pair, nearby); row != nil || err != nil {
		return row, err
	}
	older, err := journal.LastOfEachScope(ctx, 0, from)
	if err != nil {
		return nil, err
	}
	return newestRow(ctx, journal, policy, pair, older)
}

// newestRow returns the pair's row from the newest of the entries that has one, or nil.
func newestRow(
	ctx context.Context, journal *store.Journal, policy *consensus.Policy, pair price.Pair, entries []store.Entry,
) (*consensus.Row, error) {
	slices.SortFunc(entries, func(a, b store.Entry) int { return cmp.Compare(b.Round, a.Round) })
	for _, entry := range entries {
		if _, found := slices.BinarySearch(entry.Pairs, pair); !found {
			continue
		}
		certificates, err := journal.Certificates(ctx, entry.Round, entry.Round, store.MaxRows)
		if err != nil {
			return nil, err
		}
		if row := rowOf(certificates, policy, pair); row != nil {
			return row, nil
		}
	}
	return nil, nil
}

// rowOf returns the pair's row from the certificates of one round, or nil.
func rowOf(certificates []store.Kept, policy *consensus.Policy, pair price.Pair) *consensus.Row {
	for _, kept := range certificates {
		if !slices.Contains(kept.Pairs, pair) || !StillCounts(policy, kept.Certificate) {
			continue
		}
		if stored := kept.Rows[pair]; stored != nil { // rule 4.11: the database's row wins
			return stored
		}
		return new(kept.Row(policy.Network, pair))
	}
	return nil
}
