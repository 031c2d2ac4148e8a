package listing

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

const (
	pollInterval = time.Second      // polling interval for new rows
	retryDelay   = 10 * time.Second // delay after a database error
)

// Prices lists the rows that a Request selects.
type Prices struct {
	Request
	Write func([]consensus.Row) error // receives each page
}

func (l *Prices) query() store.Query {
	return store.Query{Pair: l.Pair, Since: l.Since, Until: l.Until}
}

// List writes the stored rows, newest first.
func (l *Prices) List(ctx context.Context, prices Source) error {
	read, err := readPages(ctx, prices, l.query(), l.Limit, l.Write)
	if err != nil {
		return err
	}
	l.noteOmitted(read.rows, read.hasMore)
	return read.incomplete()
}

// Round writes the last round that started at or before at. Only a node knows its pending prices.
func (l *Prices) Round(ctx context.Context, prices Source, at time.Time) error {
	if node, isNode := prices.(Node); isNode {
		pending, err := node.pendingRound(ctx, l.Pair, at)
		if err != nil { // the stored price may be from an earlier round
			return fmt.Errorf("check for pending prices: %w", err)
		}
		if len(pending) > 0 {
			fmt.Fprintln(l.Notes, "this round is signed, but not confirmed to be in the database")
			return l.Write(pending[:min(len(pending), l.Limit)])
		}
	} else if err := l.noteEndOfDatabase(ctx, prices, at); err != nil {
		return err
	}
	l.Until = at.Truncate(time.Second).Add(time.Second) // Until is exclusive
	newest, _, err := collectPages(ctx, prices, l.query(), 1)
	if err != nil {
		return err
	}
	if len(newest) == 0 {
		return fmt.Errorf("no price at or before %s", input.FormatTime(at))
	}
	l.Since = newest[0].RoundTime.Time
	return l.List(ctx, prices)
}

// noteEndOfDatabase prints a notice if the database has no round at or after at.
func (l *Prices) noteEndOfDatabase(ctx context.Context, prices Source, at time.Time) error {
	later, err := prices.List(ctx, store.Query{Since: at.Truncate(time.Second), Limit: 1})
	if err == nil && len(later.Rows) == 0 {
		fmt.Fprintln(l.Notes, "the database has no later round yet, so this result may change; "+
			"to include pending prices, query a node with --url")
	}
	return err
}

// Follow writes the most recent rows, oldest first, and then streams new rows until ctx is canceled.
func (l *Prices) Follow(ctx context.Context, prices Source) error {
	shown, read, err := collectPages(ctx, prices, l.query(), l.Limit)
	if err != nil {
		return err
	}
	if err := read.incomplete(); err != nil {
		fmt.Fprintln(l.Notes, err)
	}
	if read.hasMore {
		fmt.Fprintf(l.Notes, "starting with the newest %d; use --limit to see earlier prices\n", read.rows)
	}
	slices.Reverse(shown)
	if err := l.Write(shown); err != nil {
		return err
	}
	return l.writeNewRows(ctx, store.Follow(prices, l.query(), shown))
}

func (l *Prices) writeNewRows(ctx context.Context, follower *store.Follower) error {
	for wait := time.Duration(0); global.Wait(ctx, wait); {
		rows, err := follower.Next(ctx)
		wait = pollInterval
		if err != nil && ctx.Err() == nil {
			wait = retryDelay
			const note = "cannot read the database, retrying in %s (no prices will be missed): %v\n"
			fmt.Fprintf(l.Notes, note, wait, err)
		}
		if err := l.Write(rows); err != nil {
			return err
		}
	}
	return nil
}

// pagesRead summarizes the result of readPages.
type pagesRead struct {
	rows       int
	unreadable int
	hasMore    bool // more rows exist beyond the limit
}

// incomplete returns an error if rows were left out, so that a script can't take the others for a whole export.
func (r pagesRead) incomplete() error {
	if r.unreadable == 0 {
		return nil
	}
	return fmt.Errorf("skipped %s, so the list may be incomplete: "+
		"repair or delete them in the database, or read another node", global.Plural(r.unreadable, "unreadable row"))
}

// readPages calls handle with each page of results, newest first, up to a total of limit rows. It fetches the next
// page while handle runs.
func readPages(
	ctx context.Context, prices store.Lister, q store.Query, limit int, handle func([]consensus.Row) error,
) (pagesRead, error) {
	var read pagesRead
	var handling errgroup.Group
	list := func(ctx context.Context, q store.Query) (store.Page, error) {
		q.Limit = min(limit-read.rows, store.MaxRows-1) + 1 // fetch one extra row to detect truncation
		return prices.List(ctx, q)
	}
	for page, err := range store.Pages(ctx, list, q) {
		if err := cmp.Or(handling.Wait(), err); err != nil {
			return read, err
		}
		rows := page.Rows[:min(limit-read.rows, len(page.Rows))]
		handling.Go(func() error { return handle(rows) })
		read.rows += len(rows)
		read.unreadable += page.Junk
		read.hasMore = len(rows) < len(page.Rows)
		if read.hasMore {
			break
		}
	}
	return read, handling.Wait()
}

// collectPages is like readPages, but returns the rows in a slice.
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
