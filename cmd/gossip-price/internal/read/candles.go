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

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

type candlesFlags struct {
	cli.SourceFlags
	rangeFlags
	cli.FormatFlags
	pair  price.Pair
	every time.Duration
	limit int
	all   bool
}

// CandlesCommand returns the candles command.
func CandlesCommand(env *cli.Env) *cobra.Command {
	var flags candlesFlags
	c := &cobra.Command{
		Use:   "candles",
		Short: "List OHLC candles of stored prices, newest first",
		Long: `List candles for a pair, newest first. A candle summarizes the signed prices in
a period: open, high, low, close, count, and time-weighted average price (twap).
Periods are aligned to midnight UTC, and weeks start on Monday. Periods without
prices are omitted, and the candle for the current period is not final.

In the average, each price is weighted by the time until the next price, up to
one round (or one heartbeat interval, with GP_DEVIATIONTHRESHOLD). A node knows
these intervals. When reading from a database, see --interval and --heartbeat.`,
		Example: `  gossip-price candles
  gossip-price candles --pair ETH-USD --every 15m --since 24h
  gossip-price candles --every 1d --from 2026-11-01 --to 2026-12-01 --csv
  gossip-price candles --every 1m --url http://10.0.0.7:9000`,
		Args: rejectPairArgument,
		RunE: func(c *cobra.Command, _ []string) error { return runCandles(env, c, &flags) },
	}
	flags.SourceFlags.Register(c)
	flags.rangeFlags.register(c)
	flags.FormatFlags.Register(c)
	flags.RegisterTiming(c)
	f := c.Flags()
	cli.PairFlag(f, &flags.pair, "", "`PAIR` to show, such as ETH-USD (default: the first in GP_PAIRS)")
	f.Var(cli.ParsedValue(&flags.every, "duration", store.ParseEvery), "every",
		"`DURATION` of each candle; must divide a day evenly, or be 7d (default 1h)")
	cli.IntFlag(f, &flags.limit, "limit", 24, "show at most `N` candles; unlimited with --from or --since unless set")
	f.BoolVar(&flags.all, "all", false, "show all candles")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	return c
}

// rejectPairArgument rejects positional arguments, which were most likely meant as a pair.
func rejectPairArgument(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("unexpected argument %q; use --pair to select a pair", args[0])
	}
	return nil
}

func runCandles(env *cli.Env, c *cobra.Command, flags *candlesFlags) error {
	ctx := c.Context()
	l, err := newCandleListing(env, flags, c.Flags().Changed("limit"))
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	return flags.Read(ctx, env.Stderr, func(source cli.Source) error { return l.run(ctx, source) })
}

func newCandleListing(env *cli.Env, flags *candlesFlags, hasLimit bool) (*candleListing, error) {
	if flags.limit < 1 {
		return nil, fmt.Errorf("--limit must be at least 1, got %d", flags.limit)
	}
	every := cmp.Or(flags.every, time.Hour)
	since, until, err := input.Range(flags.from, flags.to, time.Now())
	if err != nil {
		return nil, err
	}
	env.NoteExcludedDay(flags.to, until)
	limit := flags.limit
	if flags.all || (flags.from != "" && !hasLimit) {
		limit = noLimit
	}
	l := &candleListing{
		query: store.CandleQuery{Pair: flags.pair, Every: every, Since: since, Until: until},
		limit: limit,
		notes: env.Stderr,
	}
	l.out = &cli.ListWriter[store.Candle]{
		Out:     env.Stdout,
		Format:  flags.FormatFlags,
		Header:  store.CandleHeader(),
		Record:  store.CandleRecord,
		Columns: candleColumns,
		Cells:   l.cells,
	}
	return l, nil
}

// candleListing is a query for the candles command, together with its output.
type candleListing struct {
	query store.CandleQuery
	limit int
	out   *cli.ListWriter[store.Candle]
	notes io.Writer // receives notices about omitted or partial data

	places   int // largest number of decimal places seen so far
	gapNoted bool
}

// run writes the candles page by page.
func (l *candleListing) run(ctx context.Context, source cli.Source) error {
	series, err := source.Series(ctx, l.query.Pair)
	if err != nil {
		return err
	}
	l.query.Pair = series.Pair
	shown := 0
	list := func(ctx context.Context, q store.CandleQuery) (store.CandlePage, error) {
		q.Limit = min(l.limit-shown, store.MaxRows)
		return series.Candles(ctx, q)
	}
	for page, err := range store.CandlePages(ctx, list, l.query) {
		if err != nil {
			return err
		}
		if err := l.write(page.Candles); err != nil {
			return err
		}
		shown += len(page.Candles)
		l.notePartial(page.Candles)
		l.noteGap(page.Candles, series.Pace.Longest())
		if page.Next.IsZero() || len(page.Candles) == 0 {
			break
		}
		if shown >= l.limit {
			fmt.Fprintf(l.notes, "showing the newest %d; use --limit or --all to see more\n", l.limit)
			break
		}
	}
	if shown == 0 {
		fmt.Fprintln(l.notes, explainEmpty(l.query.Since, l.query.Until))
	}
	return nil
}

// notePartial prints a notice for each candle that covers only part of its period, because the range starts
// or ends inside it.
func (l *candleListing) notePartial(candles []store.Candle) {
	const note = "the %s candle is partial: it covers only rounds %s %s\n"
	for i := range candles {
		start := candles[i].Start.Time
		if start.Before(l.query.Since) {
			fmt.Fprintf(l.notes, note, input.FormatTime(start), "since", input.FormatTime(l.query.Since))
		}
		if !l.query.Until.IsZero() && start.Add(l.query.Every).After(l.query.Until) {
			fmt.Fprintf(l.notes, note, input.FormatTime(start), "before", input.FormatTime(l.query.Until))
		}
	}
}

// noteGap prints a one-time notice that the TWAP excludes gaps. Excluding them is correct after an outage,
// but not if the network signs less often than the command assumes.
func (l *candleListing) noteGap(candles []store.Candle, longest time.Duration) {
	if l.gapNoted || !slices.ContainsFunc(candles, func(c store.Candle) bool { return c.HasGap }) {
		return
	}
	l.gapNoted = true
	fmt.Fprintf(l.notes, "some prices are more than %s apart, and twap excludes those gaps; "+
		"if the network signs less often than that, set --interval or --heartbeat\n", longest)
}

var candleColumns = []cli.Column{
	{Title: "start"},
	{Title: "pair"},
	{Title: "open", Right: true},
	{Title: "high", Right: true},
	{Title: "low", Right: true},
	{Title: "close", Right: true},
	{Title: "count", Right: true},
	{Title: "twap", Right: true},
}

// write writes a page of candles. In a table, prices are padded to the most decimal places seen so far.
func (l *candleListing) write(candles []store.Candle) error {
	for i := range candles {
		c := &candles[i]
		l.places = max(l.places, c.Open.Places(), c.High.Places(), c.Low.Places(), c.Close.Places())
	}
	return l.out.Write(candles)
}

// cells returns a table row, in the order of candleColumns.
func (l *candleListing) cells(c *store.Candle) []string {
	return []string{
		input.FormatTime(c.Start.Time),
		string(c.Pair),
		c.Open.Fixed(l.places),
		c.High.Fixed(l.places),
		c.Low.Fixed(l.places),
		c.Close.Fixed(l.places),
		strconv.Itoa(c.Count),
		c.TWAP.Fixed(l.places + 2),
	}
}
