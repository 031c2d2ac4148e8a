package read

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// pricesFlags are the flags of the command prices.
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

// PricesCommand returns the command prices.
func PricesCommand(env *cli.Env) *cobra.Command {
	var flags pricesFlags
	c := &cobra.Command{
		Use:   "prices",
		Short: "Show the stored prices, the newest first",
		Example: `  gossip-price prices
  gossip-price prices --follow --pair ETH-USD
  gossip-price prices --at 2026-11-27T18:34:00Z
  gossip-price prices --from 2026-11-27 --to 2026-11-27     # that day
  gossip-price prices --from 2026-11-01 --to 2026-12-01 --csv > november.csv
  gossip-price prices --since 24h --url http://10.0.0.7:9000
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
	cli.PairFlag(f, &p.pair, "", "only this `PAIR`, such as ETH-USD")
	cli.IntFlag(f, &p.limit, "limit", 20, "at most `N` prices")
	f.BoolVar(&p.all, "all", false, "all prices")
	f.BoolVar(&p.follow, "follow", false, "go on with new prices as they are stored, until ctrl-C")
	cli.TimeFlag(f, &p.at, "at",
		"the price at this `TIME`: the last round that began at or before it, with --pair that pair's")
	f.BoolVar(&p.JSON, "json", false, "one JSON object a line, which 'verify' checks")
	f.BoolVar(&p.CSV, "csv", false, "CSV with all columns, which spreadsheets read and 'verify' checks")
	c.MarkFlagsMutuallyExclusive("json", "csv")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	c.MarkFlagsMutuallyExclusive("at", "from", "since")
	c.MarkFlagsMutuallyExclusive("at", "to")
	c.MarkFlagsMutuallyExclusive("follow", "all", "at", "to")
	c.MarkFlagsMutuallyExclusive("url", "follow")
}

func runPrices(env *cli.Env, c *cobra.Command, flags *pricesFlags) error {
	l, err := newListing(env, flags, c.Flags().Changed("limit"))
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	ctx := c.Context()
	return flags.Read(ctx, env.Stderr, func(source cli.Source) error { return l.run(ctx, source) })
}

func newListing(env *cli.Env, flags *pricesFlags, hasLimit bool) (*listing, error) {
	if flags.limit < 1 {
		return nil, fmt.Errorf("--limit %d, want at least 1", flags.limit)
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
	followPeriod = time.Second      // between two looks for new rows
	followRetry  = 10 * time.Second // after the store could not be read
)

// listing says which rows of a price store are shown.
type listing struct {
	query  store.Query
	at     *time.Time // one round, by a time in it; nil: any
	limit  int
	follow bool
	out    *cli.ListWriter[consensus.Row]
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
	read, err := readPages(ctx, prices, l.query, l.limit, l.out.Write)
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
	if err := l.out.Write(shown); err != nil {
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
		if err := l.out.Write(rows); err != nil {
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

// newPriceWriter returns a writer whose table has fixed widths, so that the rows of --follow line up.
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
			{Title: "seen", Width: 4, Right: true},
			{Title: "signed", Width: 6, Right: true},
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
