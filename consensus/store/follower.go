package store

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// overlap is how far back a Follower rereads. A row's created_time is the start of its INSERT, but the row
// only becomes visible when that statement commits.
const overlap = callTimeout + 5*time.Second

// Follower tails the database, returning each new row once. It is not safe for concurrent use.
type Follower struct {
	prices Lister
	query  Query
	shown  time.Time                    // rows stored at or before this time are skipped
	newest time.Time                    // the latest created_time seen
	seen   map[signing.Digest]time.Time // created_time by ID, for the rows within the overlap
}

// Follow returns a Follower for the rows that match query and are stored after those in shown, an earlier
// result of List. If shown is empty, the Follower starts with the existing rows.
func Follow(prices Lister, query Query, shown []consensus.Row) *Follower {
	query.Limit = MaxRows
	query.Below = ""
	newest := lastCreated(shown, time.Time{})
	return &Follower{
		prices: prices,
		query:  query,
		shown:  newest,
		newest: newest,
		seen:   map[signing.Digest]time.Time{},
	}
}

// Next returns the rows that it has not returned yet, in the order they were stored. It doesn't wait for new
// rows. No rows are lost on error: the next call returns them.
func (f *Follower) Next(ctx context.Context) ([]consensus.Row, error) {
	recent, err := f.listRecent(ctx)
	if err != nil {
		return nil, err
	}
	f.newest = lastCreated(recent, f.newest)
	fresh := recent[:0]
	for _, row := range recent {
		_, seen := f.seen[row.ID]
		if !seen && row.CreatedTime.After(f.shown) {
			fresh = append(fresh, row)
		}
		f.seen[row.ID] = row.CreatedTime.Time
	}
	oldest := f.newest.Add(-overlap)
	maps.DeleteFunc(f.seen, func(_ signing.Digest, created time.Time) bool { return created.Before(oldest) })
	slices.SortStableFunc(fresh, func(a, b consensus.Row) int {
		return a.CreatedTime.Compare(b.CreatedTime.Time)
	})
	return fresh, nil
}

// listRecent returns all rows stored since the start of the overlap.
func (f *Follower) listRecent(ctx context.Context) ([]consensus.Row, error) {
	query := f.query
	if !f.newest.IsZero() {
		query.Created = f.newest.Add(-overlap)
	}
	var rows []consensus.Row
	for page, err := range Pages(ctx, f.prices.List, query) {
		if err != nil {
			return nil, err
		}
		rows = append(rows, page.Rows...)
	}
	return rows, nil
}

// lastCreated returns the latest created_time in rows, or floor if that is later.
func lastCreated(rows []consensus.Row, floor time.Time) time.Time {
	last := floor
	for _, row := range rows {
		last = later(last, row.CreatedTime.Time)
	}
	return last
}
