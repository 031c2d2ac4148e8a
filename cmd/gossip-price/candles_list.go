package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
)

// candleListing says which candles are shown.
type candleListing struct {
	query store.CandleQuery
	limit int
	out   *listWriter[store.Candle]
	notes io.Writer // gets a note for everything that is left out

	places     int // the most decimals of the prices so far
	isGapNoted bool
}

// run writes the candles page by page.
func (l *candleListing) run(ctx context.Context, source priceSource) error {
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
