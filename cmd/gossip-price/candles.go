package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// candlesFlags are the flags of the command candles.
type candlesFlags struct {
	storeFlags
	rangeFlags
	formatFlags
	pace  paceFlags
	pair  price.Pair
	every time.Duration
	limit int
	all   bool
}

func (p *program) candlesCommand() *cobra.Command {
	var flags candlesFlags
	c := &cobra.Command{
		Use:   "candles",
		Short: "Show open, high, low and close of the stored prices, the newest first",
		Long: `A candle sums up the signed prices of a period: open, high, low, close, how many there were (count), and
their time-weighted average (twap). A period without a price has no candle. Periods count from midnight in
UTC, weeks from Monday. The candle of the running period is not final.

In the average a price counts until the next one, for one round at most, or with GP_DEVIATIONTHRESHOLD until
the next heartbeat is due. A node knows these times. For a database see --interval and --heartbeat.`,
		Example: `  gossip-price candles
  gossip-price candles --pair ETH-USD --every 15m --since 24h
  gossip-price candles --every 1d --from 2026-11-01 --to 2026-12-01 --csv > november.csv
  gossip-price candles --every 1m --url http://10.0.0.7:9000`,
		Args: pairIsFlag,
		RunE: func(c *cobra.Command, _ []string) error { return p.candles(c, &flags) },
	}
	flags.storeFlags.register(c)
	flags.rangeFlags.register(c)
	flags.formatFlags.register(c)
	flags.pace.register(c)
	f := c.Flags()
	pairFlag(f, &flags.pair, "", "the `PAIR`, such as ETH-USD; needed if the network has several")
	f.Var(parsedFlag[time.Duration]{&flags.every, "duration", store.ParseEvery}, "every",
		"`TIME` of a period: one that divides a day, or 7d; default 1h")
	intFlag(f, &flags.limit, "limit", 24, "at most `N` candles; no limit with --from or --since")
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

func (p *program) candles(c *cobra.Command, flags *candlesFlags) error {
	ctx := c.Context()
	l, err := p.newCandleListing(flags, c.Flags().Changed("limit"))
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	if flags.node != "" {
		return l.askNode(ctx, flags.node)
	}
	l.pace, err = flags.pace.withSettings()
	if err != nil {
		return err
	}
	return p.readStore(ctx, &flags.storeFlags, func(s *networkStore) error { return l.readStore(ctx, s) })
}

// candleListing says which candles are shown.
type candleListing struct {
	query store.CandleQuery
	limit int
	out   *candleWriter
	notes io.Writer // gets a note for everything that is left out

	pace       store.Pace // zero if a node is asked
	isGapNoted bool
}

func (p *program) newCandleListing(flags *candlesFlags, hasLimit bool) (*candleListing, error) {
	if flags.limit < 1 {
		return nil, fmt.Errorf("--limit %d, want at least 1", flags.limit)
	}
	every := cmp.Or(flags.every, time.Hour)
	since, until, err := input.Range(flags.from, flags.to, time.Now())
	if err != nil {
		return nil, err
	}
	p.noteExcludedDay(flags.to, until)
	limit := flags.limit
	if flags.all || (flags.from != "" && !hasLimit) {
		limit = noLimit
	}
	return &candleListing{
		query: store.CandleQuery{Pair: flags.pair, Every: every, Since: since, Until: until},
		limit: limit,
		out:   &candleWriter{out: p.stdout, formatFlags: flags.formatFlags},
		notes: p.stderr,
	}, nil
}

func (l *candleListing) readStore(ctx context.Context, s *networkStore) error {
	pairs, err := s.series(l.pace).Pairs(ctx)
	if err != nil {
		return err
	}
	if l.query.Pair != "" && len(pairs) > 0 && !slices.Contains(pairs, l.query.Pair) {
		return fmt.Errorf("no price of %s; this network has %s", l.query.Pair, listNames(pairs))
	}
	if err := l.choosePair(pairs); err != nil {
		return err
	}
	l.pace, err = s.completePace(ctx, l.pace, l.query.Pair)
	if err != nil {
		return err
	}
	return l.run(ctx, s.series(l.pace))
}

// askNode leaves it to the node to refuse a pair: its store may have more than its GP_PAIRS.
func (l *candleListing) askNode(ctx context.Context, url string) error {
	node, err := client(url)
	if err != nil {
		return err
	}
	answer, err := askPairs(ctx, node)
	if err != nil {
		return err
	}
	var pairs []price.Pair
	for i := range answer.Pairs {
		pairs = append(pairs, answer.Pairs[i].Pair)
	}
	if err := l.choosePair(pairs); err != nil {
		return err
	}
	noteReplay(l.notes, &answer, l.query.Pair)
	return l.run(ctx, node)
}

// choosePair takes the network's only pair if none is named.
func (l *candleListing) choosePair(pairs []price.Pair) error {
	switch {
	case l.query.Pair != "" || len(pairs) == 0:
	case len(pairs) == 1:
		l.query.Pair = pairs[0]
	default:
		return fmt.Errorf("%w: --pair is missing; this network has %s", global.ErrUsage, listNames(pairs))
	}
	return nil
}

// candleReader is a price store, or a node that is asked in its place.
type candleReader interface {
	Candles(ctx context.Context, q store.CandleQuery) (store.CandlePage, error)
}

// run writes the candles page by page.
func (l *candleListing) run(ctx context.Context, reader candleReader) error {
	q := l.query
	for shown := 0; shown < l.limit; {
		q.Limit = min(l.limit-shown, store.MaxRows)
		page, err := reader.Candles(ctx, q)
		if err != nil {
			return err
		}
		if err := l.out.write(page.Candles); err != nil {
			return err
		}
		shown += len(page.Candles)
		l.noteCut(page.Candles)
		l.noteGap(page.Candles)
		if shown == 0 {
			fmt.Fprintln(l.notes, explainEmpty(q.Since, q.Until))
		}
		if page.Next.IsZero() || len(page.Candles) == 0 {
			return nil
		}
		q.Until = page.Next
	}
	fmt.Fprintf(l.notes, "only the newest %d shown: there are more candles, see --all or --limit\n", l.limit)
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

// noteGap says once that time is left out. That is right after an outage, but wrong if the network has
// another pace than the command was told.
func (l *candleListing) noteGap(candles []store.Candle) {
	if l.isGapNoted || !slices.ContainsFunc(candles, func(c store.Candle) bool { return c.HasGap }) {
		return
	}
	l.isGapNoted = true
	fmt.Fprintf(l.notes, "some prices are more than %s apart, and twap leaves the rest of that time out; "+
		"if the network signs less often, give --interval or --heartbeat\n", l.pace.Longest())
}
