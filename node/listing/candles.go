package listing

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
)

// Candles lists the candles that a Request selects.
type Candles struct {
	Request
	Every time.Duration
	Write func([]store.Candle) error // receives each page

	gapNoted bool
}

// List writes the candles, newest first.
func (l *Candles) List(ctx context.Context, source Source) error {
	series, err := source.Series(ctx, l.Pair)
	if err != nil {
		return err
	}
	shown, hasMore := 0, false
	list := func(ctx context.Context, q store.CandleQuery) (store.CandlePage, error) {
		q.Limit = min(l.Limit-shown, store.MaxRows)
		return series.Candles(ctx, q)
	}
	query := store.CandleQuery{Pair: series.Pair, Every: l.Every, Since: l.Since, Until: l.Until}
	for page, err := range store.CandlePages(ctx, list, query) {
		if err != nil {
			return err
		}
		if err := l.Write(page.Candles); err != nil {
			return err
		}
		shown += len(page.Candles)
		l.notePartial(page.Candles)
		l.noteGap(page.Candles, series.Pace.Longest())
		hasMore = shown >= l.Limit && !page.Next.IsZero()
		if hasMore || len(page.Candles) == 0 {
			break
		}
	}
	l.noteOmitted(shown, hasMore)
	return nil
}

// notePartial prints a notice for each candle that covers only part of its period, because the range starts
// or ends inside it.
func (l *Candles) notePartial(candles []store.Candle) {
	const note = "the %s candle is partial: it covers only rounds %s %s\n"
	for i := range candles {
		start := candles[i].Start.Time
		if start.Before(l.Since) {
			fmt.Fprintf(l.Notes, note, input.FormatTime(start), "since", input.FormatTime(l.Since))
		}
		if !l.Until.IsZero() && start.Add(l.Every).After(l.Until) {
			fmt.Fprintf(l.Notes, note, input.FormatTime(start), "before", input.FormatTime(l.Until))
		}
	}
}

// noteGap prints a one-time notice that the TWAP excludes gaps. Excluding them is correct after an outage,
// but not if the network signs less often than the command assumes.
func (l *Candles) noteGap(candles []store.Candle, longest time.Duration) {
	if l.gapNoted || !slices.ContainsFunc(candles, func(c store.Candle) bool { return c.HasGap }) {
		return
	}
	l.gapNoted = true
	fmt.Fprintf(l.Notes, "some prices are more than %s apart, and twap excludes those gaps; "+
		"if the network signs less often than that, set --interval or --heartbeat\n", longest)
}
