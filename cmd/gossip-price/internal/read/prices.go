package read

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

type pricesFlags struct {
	cli.SourceFlags
	rangeFlags
	cli.FormatFlags
	pair   price.Pair
	limit  int
	all    bool
	follow bool
	at     string
}

// PricesCommand returns the prices command.
func PricesCommand(env *cli.Env) *cobra.Command {
	var flags pricesFlags
	c := &cobra.Command{
		Use:   "prices",
		Short: "List stored prices, newest first",
		Long: `List stored prices, newest first, from the database or from a running node.
The --json and --csv formats include signatures and proofs, so you can check
them with 'gossip-price verify'. With --url, --at also finds prices that are
signed but not stored yet.`,
		Example: `  gossip-price prices
  gossip-price prices --follow --pair ETH-USD
  gossip-price prices --at 2026-11-27T18:34:00Z
  gossip-price prices --since 24h --url http://10.0.0.7:9000

  # Export one day, or one month
  gossip-price prices --from 2026-11-27 --to 2026-11-27 --csv > day.csv
  gossip-price prices --from 2026-11-01 --to 2026-12-01 --csv > november.csv

  # Verify every stored price
  gossip-price prices --all --json | gossip-price verify --signers roster.txt`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runPrices(env, c, &flags) },
	}
	flags.register(c)
	return c
}

func (p *pricesFlags) register(c *cobra.Command) {
	p.SourceFlags.Register(c)
	p.rangeFlags.register(c)
	f := c.Flags()
	cli.PairFlag(f, &p.pair, "", "show only this `PAIR`, such as ETH-USD")
	cli.IntFlag(f, &p.limit, "limit", 20, "show at most `N` prices")
	f.BoolVar(&p.all, "all", false, "show all prices")
	f.BoolVar(&p.follow, "follow", false, "keep printing new prices as they are stored")
	cli.TimeFlag(f, &p.at, "at",
		"show the last round that started at or before `TIME` (with --pair, the last round for that pair)")
	f.BoolVar(&p.JSON, "json", false, "print one JSON object per line")
	f.BoolVar(&p.CSV, "csv", false, "print CSV with all columns")
	c.MarkFlagsMutuallyExclusive("json", "csv")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	c.MarkFlagsMutuallyExclusive("at", "from", "since")
	c.MarkFlagsMutuallyExclusive("at", "to")
	c.MarkFlagsMutuallyExclusive("follow", "all", "at", "to")
}

func runPrices(env *cli.Env, c *cobra.Command, flags *pricesFlags) error {
	if c.Flags().Changed("url") && flags.follow {
		return fmt.Errorf("%w: --follow reads the database, so it can't be used with --url; "+
			"to follow a node, run: curl -N URL/v1/stream", global.ErrUsage)
	}
	l, err := newListing(env, flags, c.Flags().Changed("limit"))
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	ctx := c.Context()
	return flags.Read(ctx, env.Stderr, func(source cli.Source) error { return l.run(ctx, source) })
}

func newListing(env *cli.Env, flags *pricesFlags, hasLimit bool) (*listing, error) {
	if flags.limit < 1 {
		return nil, fmt.Errorf("--limit must be at least 1, got %d", flags.limit)
	}
	now := time.Now()
	since, until, err := input.Range(flags.from, flags.to, now)
	if err != nil {
		return nil, err
	}
	l := &listing{
		query:  store.Query{Pair: flags.pair, Since: since, Until: until},
		limit:  flags.limit,
		follow: flags.follow,
		out:    newPriceWriter(env.Stdout, flags.FormatFlags),
		notes:  env.Stderr,
	}
	boundedByTime := flags.at != "" || (flags.from != "" && !flags.follow)
	if flags.all || (boundedByTime && !hasLimit) {
		l.limit = noLimit
	}
	env.NoteExcludedDay(flags.to, until)
	if flags.at == "" {
		return l, nil
	}
	at, err := input.TimeBefore(flags.at, now)
	l.at = &at
	return l, err
}

const (
	pollInterval = time.Second      // polling interval for new rows
	retryDelay   = 10 * time.Second // delay after a database error
)

// listing is a query for the prices command, together with its output.
type listing struct {
	query  store.Query
	at     *time.Time // if set, show only the last round that started at or before this time
	limit  int
	follow bool
	out    *cli.ListWriter[consensus.Row]
	notes  io.Writer // receives notices about omitted rows
}

func (l *listing) run(ctx context.Context, prices store.Lister) error {
	if l.follow {
		return l.followRows(ctx, prices)
	}
	if l.at != nil {
		return l.writeRound(ctx, prices)
	}
	return l.writeStored(ctx, prices)
}

// writeRound writes the last round that started at or before l.at. Only a node knows its pending prices.
func (l *listing) writeRound(ctx context.Context, prices store.Lister) error {
	if node, isNode := prices.(nodeAPI); isNode {
		pending, err := pendingRound(ctx, node, l.query.Pair, *l.at)
		if err != nil { // the stored price may be from an earlier round
			return fmt.Errorf("check for pending prices: %w", err)
		}
		if len(pending) > 0 {
			fmt.Fprintln(l.notes, "this round is signed, but not confirmed to be in the database")
			return l.out.Write(pending[:min(len(pending), l.limit)])
		}
	} else if err := l.noteEndOfDatabase(ctx, prices); err != nil {
		return err
	}
	if err := l.selectRound(ctx, prices); err != nil {
		return err
	}
	return l.writeStored(ctx, prices)
}

// noteEndOfDatabase prints a notice if the database has no round at or after l.at.
func (l *listing) noteEndOfDatabase(ctx context.Context, prices store.Lister) error {
	later, err := prices.List(ctx, store.Query{Since: l.at.Truncate(time.Second), Limit: 1})
	if err == nil && len(later.Rows) == 0 {
		fmt.Fprintln(l.notes, "the database has no later round yet, so this result may change; "+
			"to include pending prices, query a node with --url")
	}
	return err
}

func (l *listing) writeStored(ctx context.Context, prices store.Lister) error {
	read, err := readPages(ctx, prices, l.query, l.limit, l.out.Write)
	if err != nil {
		return err
	}
	if read.rows == 0 {
		fmt.Fprintln(l.notes, explainEmpty(l.query.Since, l.query.Until))
	}
	if read.hasMore {
		fmt.Fprintf(l.notes, "showing the newest %d; use --limit or --all to see more\n", read.rows)
	}
	return read.incomplete()
}

// selectRound narrows the query to the last round that started at or before l.at.
func (l *listing) selectRound(ctx context.Context, prices store.Lister) error {
	l.query.Until = l.at.Truncate(time.Second).Add(time.Second) // Until is exclusive
	newest, _, err := collectPages(ctx, prices, l.query, 1)
	if err != nil {
		return err
	}
	if len(newest) == 0 {
		return fmt.Errorf("no price at or before %s", input.FormatTime(*l.at))
	}
	l.query.Since = newest[0].RoundTime.Time
	return nil
}

// followRows writes the most recent rows, oldest first, and then streams new rows until ctx is canceled.
func (l *listing) followRows(ctx context.Context, prices store.Lister) error {
	shown, read, err := collectPages(ctx, prices, l.query, l.limit)
	if err != nil {
		return err
	}
	if err := read.incomplete(); err != nil {
		fmt.Fprintln(l.notes, err)
	}
	if read.hasMore {
		fmt.Fprintf(l.notes, "starting with the newest %d; use --limit to see earlier prices\n", read.rows)
	}
	slices.Reverse(shown)
	if err := l.out.Write(shown); err != nil {
		return err
	}
	return l.writeNewRows(ctx, store.Follow(prices, l.query, shown))
}

func (l *listing) writeNewRows(ctx context.Context, follower *store.Follower) error {
	for wait := time.Duration(0); global.Wait(ctx, wait); {
		rows, err := follower.Next(ctx)
		wait = pollInterval
		if err != nil && ctx.Err() == nil {
			wait = retryDelay
			const note = "cannot read the database, retrying in %s (no prices will be missed): %v\n"
			fmt.Fprintf(l.notes, note, wait, err)
		}
		if err := l.out.Write(rows); err != nil {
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
	return fmt.Errorf("skipped %s, so the list may be incomplete: repair or delete them in the database, or read another node",
		global.Plural(r.unreadable, "unreadable row"))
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

// newPriceWriter returns a writer with fixed column widths, so that rows printed by --follow line up.
func newPriceWriter(out io.Writer, format cli.FormatFlags) *cli.ListWriter[consensus.Row] {
	return &cli.ListWriter[consensus.Row]{
		Out:    out,
		Format: format,
		Header: store.RowHeader(),
		Record: store.RowRecord,
		Columns: []cli.Column{
			{Title: "round", Width: 20},
			{Title: "pair", Width: 12},
			{Title: "price", Width: 20, Right: true},
			{Title: "observers", Width: 9, Right: true},
			{Title: "signers", Width: 7, Right: true},
			{Title: "id"},
		},
		Cells: func(r *consensus.Row) []string {
			return []string{
				input.FormatTime(r.RoundTime.Time),
				string(r.Pair),
				r.Price.String(),
				strconv.Itoa(r.Observers),
				strconv.Itoa(len(r.SignData)),
				r.ID.Short(),
			}
		},
	}
}
