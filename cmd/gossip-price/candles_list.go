package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// candleListing says which candles are shown.
type candleListing struct {
	query store.CandleQuery
	limit int
	out   *listWriter[store.Candle]
	notes io.Writer // gets a note for everything that is left out

	pace       store.Pace // zero if a node is asked
	places     int        // the most decimals of the prices so far
	isGapNoted bool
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
		if err := l.write(page.Candles); err != nil {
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
