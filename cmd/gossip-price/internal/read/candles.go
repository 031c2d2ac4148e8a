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

// candlesFlags are the flags of the command candles.
type candlesFlags struct {
	cli.SourceFlags
	rangeFlags
	cli.FormatFlags
	pair  price.Pair
	every time.Duration
	limit int
	all   bool
}

// CandlesCommand returns the command candles.
func CandlesCommand(env *cli.Env) *cobra.Command {
	var flags candlesFlags
	c := &cobra.Command{
		Use:   "candles",
		Short: "Show open, high, low and close of the stored prices, the newest first",
		Long: `A candle sums up the signed prices of a period: open, high, low, close, how many there were
(count), and their time-weighted average (twap). A period without a price has no candle. Periods count from
midnight in UTC, weeks from Monday. The candle of the running period is not final.

In the average a price counts until the next one, for one round at most, or with GP_DEVIATIONTHRESHOLD until
the next heartbeat is due. A node knows these times. For a database see --interval and --heartbeat.`,
		Example: `  gossip-price candles
  gossip-price candles --pair ETH-USD --every 15m --since 24h
  gossip-price candles --every 1d --from 2026-11-01 --to 2026-12-01 --csv > november.csv
  gossip-price candles --every 1m --url http://10.0.0.7:9000`,
		Args: pairIsFlag,
		RunE: func(c *cobra.Command, _ []string) error { return runCandles(env, c, &flags) },
	}
	flags.SourceFlags.Register(c)
	flags.rangeFlags.register(c)
	flags.FormatFlags.Register(c)
	flags.RegisterTiming(c)
	f := c.Flags()
	cli.PairFlag(f, &flags.pair, "", "the `PAIR`, such as ETH-USD; needed if the network has several")
	f.Var(cli.ParsedValue(&flags.every, "duration", store.ParseEvery), "every",
		"`TIME` of a period: one that divides a day, or 7d; default 1h")
	cli.IntFlag(f, &flags.limit, "limit", 24, "at most `N` candles; no limit with --from or --since")
	f.BoolVar(&flags.all, "all", false, "all candles")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	return c
}

// pairIsFlag refuses arguments, which are most likely meant as a pair.
func pairIsFlag(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("no argument %q: name a pair with --pair", args[0])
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
		return nil, fmt.Errorf("--limit %d, want at least 1", flags.limit)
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

// candleListing says which candles are shown.
type candleListing struct {
	query store.CandleQuery
	limit int
	out   *cli.ListWriter[store.Candle]
	notes io.Writer // gets a note for everything that is left out

	places     int // the most decimals of the prices so far
	isGapNoted bool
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
		l.noteCut(page.Candles)
		l.noteGap(page.Candles, series.Pace.Longest())
		if page.Next.IsZero() || len(page.Candles) == 0 {
			break
		}
		if shown >= l.limit {
			fmt.Fprintf(l.notes, "only the newest %d shown: there are more candles, see --all or --limit\n", l.limit)
			break
		}
	}
	if shown == 0 {
		fmt.Fprintln(l.notes, explainEmpty(l.query.Since, l.query.Until))
	}
	return nil
}

// noteCut says which candles have only a part of their period, because the range begins or ends within it.
func (l *candleListing) noteCut(candles []store.Candle) {
	const note = "the candle of %s has only the rounds %s %s\n"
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

// noteGap says once that time is left out. That is right after an outage, but wrong if the network signs
// less often than the command assumes.
func (l *candleListing) noteGap(candles []store.Candle, longest time.Duration) {
	if l.isGapNoted || !slices.ContainsFunc(candles, func(c store.Candle) bool { return c.HasGap }) {
		return
	}
	l.isGapNoted = true
	fmt.Fprintf(l.notes, "some prices are more than %s apart, and twap leaves the rest of that time out; "+
		"if the network signs less often, give --interval or --heartbeat\n", longest)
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

// write writes a page of candles. A table pads all prices to the most decimals seen so far.
func (l *candleListing) write(candles []store.Candle) error {
	for i := range candles {
		c := &candles[i]
		l.places = max(l.places, c.Open.Places(), c.High.Places(), c.Low.Places(), c.Close.Places())
	}
	return l.out.Write(candles)
}

// cells returns a line of the table, in the order of candleColumns.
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
