package keep

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/average"
	"github.com/gossip-price/gossip-price/node/internal/environment"
)

const (
	// journalStride is how many seconds of rounds are read at once. New certificates wait for each read.
	journalStride = 60
	// pageTimeout limits the wait for a page of rows, and loadRetry is the pause after a failure.
	pageTimeout, loadRetry = 10 * time.Second, 15 * time.Second
)

// RecordCadence records the length of a starting node's rounds, and returns its earlier cadences, oldest first, even if
// it can't write. newest is the newest round in the journal, or 0.
func RecordCadence(
	ctx context.Context, env environment.Env, journal *store.Journal, newest consensus.Round,
) ([]consensus.Cadence, error) {
	list, err := journal.Cadences(ctx)
	switch {
	case err != nil:
		return nil, err
	case len(list) > 0 && list[len(list)-1].Longest == env.Policy.Interval:
		return list[:len(list)-1], nil
	case len(list) == 0: // any certificates are from a release that applied the deviation threshold to averaged pairs
		list = []consensus.Cadence{{Longest: env.Policy.LongestPause()}}
	}
	// The node can't vouch for a cadence beyond the last price that it has from that time.
	last := &list[len(list)-1]
	last.Until = min(env.Policy.FirstRoundFrom(env.Now()), newest+consensus.Round(last.Longest/time.Second))
	return list, journal.SetCadences(ctx, append(list, consensus.Cadence{Longest: env.Policy.Interval}))
}

// AverageLoader gives the averages of a starting node the prices that were signed before.
type AverageLoader struct {
	environment.Env
	Averages *average.Averages
	Journal  *store.Journal
	Prices   store.Lister
	IsSigned func(*consensus.Row) bool // any member can insert a row, so each must be verified

	isDone atomic.Bool
}

// IsDone reports whether Run has read both the journal and the database.
func (l *AverageLoader) IsDone() bool { return l.isDone.Load() }

// Run reads the journal, and then the database for the rounds that are still missing. After a failure, the averages
// make do with the prices that they have, while Run retries until ctx is canceled.
func (l *AverageLoader) Run(ctx context.Context) {
	defer l.isDone.Store(true)
	defer l.Averages.EndLoading()
	l.retry(ctx, l.readJournal)
	for _, base := range l.Averages.Bases() {
		l.retry(ctx, func(ctx context.Context) error { return l.readDatabase(ctx, base) })
	}
}

func (l *AverageLoader) retry(ctx context.Context, read func(context.Context) error) {
	log := l.Log.Warn
	for err := read(ctx); err != nil && ctx.Err() == nil; err = read(ctx) {
		l.Averages.EndLoading()
		log("failed to read earlier prices for averages, retrying", "err", err)
		log = l.Log.Debug
		global.Wait(ctx, loadRetry)
	}
}

func (l *AverageLoader) readJournal(ctx context.Context) error {
	end := l.CurrentRound() + 1
	from := end
	for _, base := range l.Averages.Bases() {
		from = min(from, l.Averages.Oldest(base))
	}
	for ; from < end; from += journalStride {
		list, err := l.Journal.Certificates(ctx, from, from+journalStride-1, journalStride*store.MaxPerRound)
		if err != nil {
			return err
		}
		for _, kept := range slices.Backward(list) {
			if !store.StillCounts(&l.Policy, kept.Certificate) {
				continue
			}
			l.Averages.Certified(kept.Certificate)
			for _, row := range kept.Rows {
				l.Averages.Stored(row)
			}
		}
	}
	return nil
}

func (l *AverageLoader) readDatabase(ctx context.Context, base price.Pair) error {
	until := l.CurrentRound() + 1
	listMissing := func(ctx context.Context, q store.Query) (store.Page, error) {
		ctx, cancel := context.WithTimeout(ctx, pageTimeout)
		defer cancel()
		q.Until = l.Averages.CompleteFrom(base, until).Start()
		return l.Prices.List(ctx, q)
	}
	q := store.Query{Network: l.Policy.Network, Pair: base, Since: l.Averages.Oldest(base).Start()}
	for page, err := range store.Pages(ctx, listMissing, q) {
		if err != nil {
			return err
		}
		for i := range page.Rows {
			row := &page.Rows[i]
			if !l.Averages.Has(base, row.Round()) && l.IsSigned(row) {
				l.Averages.Stored(row)
			}
			until = row.Round() + 1 // the round may continue on the next page
		}
	}
	return nil
}
