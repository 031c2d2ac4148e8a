package main

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file has the command. candles_list.go reads the candles, and candles_output.go writes them.

// candlesFlags are the flags of the command candles.
type candlesFlags struct {
	sourceFlags
	rangeFlags
	formatFlags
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
		RunE: func(c *cobra.Command, _ []string) error { return p.candles(c, &flags) },
	}
	flags.sourceFlags.register(c)
	flags.rangeFlags.register(c)
	flags.formatFlags.register(c)
	flags.registerTiming(c)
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
	return flags.read(ctx, p.stderr, func(source priceSource) error { return l.run(ctx, source) })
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
	l := &candleListing{
		query: store.CandleQuery{Pair: flags.pair, Every: every, Since: since, Until: until},
		limit: limit,
		notes: p.stderr,
	}
	l.out = &listWriter[store.Candle]{
		out:     p.stdout,
		format:  flags.formatFlags,
		header:  store.CandleHeader(),
		record:  store.CandleRecord,
		columns: candleColumns,
		cells:   l.cells,
	}
	return l, nil
}
