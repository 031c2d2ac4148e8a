package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

const (
	noLimit      = math.MaxInt
	followPeriod = time.Second      // between two looks for new rows
	followRetry  = 10 * time.Second // after the store could not be read
)

// listing says which rows of a price store are shown.
type listing struct {
	query  store.Query
	at     *time.Time // one round, by a time in it; nil: any
	limit  int
	follow bool
	out    *listWriter[consensus.Row]
	notes  io.Writer // gets a note for everything that is left out
}

func (l *listing) run(ctx context.Context, prices store.Lister) error {
	if l.follow {
		return l.followRows(ctx, prices)
	}
	if l.at != nil {
		if err := l.selectRound(ctx, prices); err != nil {
			return err
		}
	}
	read, err := readPages(ctx, prices, l.query, l.limit, l.out.write)
	if err != nil {
		return err
	}
	l.noteJunk(read.junk)
	if read.rows == 0 {
		fmt.Fprintln(l.notes, explainEmpty(l.query.Since, l.query.Until))
	}
	if read.hasMore {
		fmt.Fprintf(l.notes, "only the newest %d shown: there are more prices, see --all or --limit\n", read.rows)
	}
	return nil
}

// selectRound narrows the query to the last round that began at or before l.at.
func (l *listing) selectRound(ctx context.Context, prices store.Lister) error {
	l.query.Until = l.at.Truncate(time.Second).Add(time.Second) // which is excluded
	newest, _, err := collectPages(ctx, prices, l.query, 1)
	if err != nil {
		return err
	}
	if len(newest) == 0 {
		return fmt.Errorf("no price of %s or before", input.FormatTime(*l.at))
	}
	l.query.Since = newest[0].RoundTime.Time
	return nil
}

func (l *listing) noteJunk(junk int) {
	if junk > 0 {
		fmt.Fprintf(l.notes, "%d entries of the table are left out: they can't be read\n", junk)
	}
}

// explainEmpty says that a range has no price.
func explainEmpty(since, until time.Time) string {
	if !since.IsZero() && since.Equal(until) {
		return "no such price: the range ends where it begins; give a later --to"
	}
	return "no such price"
}

// followRows writes the newest rows, the oldest of them first, and then new rows until ctx ends.
func (l *listing) followRows(ctx context.Context, prices store.Lister) error {
	shown, read, err := collectPages(ctx, prices, l.query, l.limit)
	if err != nil {
		return err
	}
	l.noteJunk(read.junk)
	if read.hasMore {
		fmt.Fprintf(l.notes, "beginning with the newest %d: there are earlier prices, see --limit\n", read.rows)
	}
	slices.Reverse(shown)
	if err := l.out.write(shown); err != nil {
		return err
	}
	return l.writeNewRows(ctx, store.Follow(prices, l.query, shown))
}

func (l *listing) writeNewRows(ctx context.Context, follower *store.Follower) error {
	for wait := time.Duration(0); global.Wait(ctx, wait); {
		rows, err := follower.Next(ctx)
		wait = followPeriod
		if err != nil && ctx.Err() == nil {
			wait = followRetry
			const note = "the price store can't be read, next try in %s, no price will be missed: %v\n"
			fmt.Fprintf(l.notes, note, wait, err)
		}
		if err := l.out.write(rows); err != nil {
			return err
		}
	}
	return nil
}

// pagesRead says what readPages found.
type pagesRead struct {
	rows    int
	junk    int
	hasMore bool // the limit has cut rows off
}

// readPages passes on up to limit rows of a query, the newest first, page by page.
func readPages(
	ctx context.Context, prices store.Lister, q store.Query, limit int, handle func([]consensus.Row) error,
) (pagesRead, error) {
	var read pagesRead
	list := func(ctx context.Context, q store.Query) (store.Page, error) {
		q.Limit = min(limit-read.rows, store.MaxRows-1) + 1 // one row beyond the limit shows that there are more
		return prices.List(ctx, q)
	}
	for page, err := range store.Pages(ctx, list, q) {
		if err != nil {
			return read, err
		}
		rows := page.Rows[:min(limit-read.rows, len(page.Rows))]
		if err := handle(rows); err != nil {
			return read, err
		}
		read.rows += len(rows)
		read.junk += page.Junk
		read.hasMore = len(rows) < len(page.Rows)
		if read.hasMore {
			break
		}
	}
	return read, nil
}

// collectPages is readPages into memory.
func collectPages(
	ctx context.Context, prices store.Lister, q store.Query, limit int,
) ([]consensus.Row, pagesRead, error) {
	var all []consensus.Row
	read, err := readPages(ctx, prices, q, limit, func(rows []consensus.Row) error {
		all = append(all, rows...)
		return nil
	})
	return all, read, err
}
