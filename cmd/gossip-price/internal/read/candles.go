package read

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/listing"
)

// CandlesCommand returns the candles command.
func CandlesCommand(env *cli.Env) *cobra.Command {
	var flags listFlags
	var every time.Duration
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
		RunE: func(c *cobra.Command, _ []string) error { return runCandles(env, c, &flags, cmp.Or(every, time.Hour)) },
	}
	flags.register(c, "candles")
	flags.registerTiming(c)
	f := c.Flags()
	cli.PairFlag(f, &flags.pair, "", "`PAIR` to show, such as ETH-USD (default: the first in GP_PAIRS)")
	f.Var(cli.ParsedValue(&every, "duration", store.ParseEvery), "every",
		"`DURATION` of each candle; must divide a day evenly, or be 7d (default 1h)")
	cli.IntFlag(f, &flags.limit, "limit", 24, "show at most `N` candles; unlimited with --from or --since unless set")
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

func runCandles(env *cli.Env, c *cobra.Command, flags *listFlags, every time.Duration) error {
	request, err := flags.request(env, c, flags.from != "")
	if err != nil {
		return err
	}
	ctx := c.Context()
	candles := listing.Candles{Request: request, Every: every, Write: newCandleWriter(env.Stdout, flags.format)}
	return flags.read(ctx, env.Stderr, func(source listing.Source) error { return candles.List(ctx, source) })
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

// newCandleWriter returns a function that writes a page of candles. In a table, prices are padded to the most decimal
// places seen so far.
func newCandleWriter(out io.Writer, format cli.FormatFlags) func([]store.Candle) error {
	places := 0
	list := &cli.ListWriter[store.Candle]{
		Out:     out,
		Format:  format,
		Header:  store.CandleHeader(),
		Record:  store.CandleRecord,
		Columns: candleColumns,
		Cells:   func(c *store.Candle) []string { return candleCells(c, places) },
	}
	return func(candles []store.Candle) error {
		for i := range candles {
			c := &candles[i]
			places = max(places, c.Open.Places(), c.High.Places(), c.Low.Places(), c.Close.Places())
		}
		return list.Write(candles)
	}
}

// candleCells returns a table row, in the order of candleColumns.
func candleCells(c *store.Candle, places int) []string {
	return []string{
		input.FormatTime(c.Start.Time),
		string(c.Pair),
		c.Open.Fixed(places),
		c.High.Fixed(places),
		c.Low.Fixed(places),
		c.Close.Fixed(places),
		strconv.Itoa(c.Count),
		c.TWAP.Fixed(places + 2),
	}
}
