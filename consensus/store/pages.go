package store

import (
	"context"
	"iter"
)

// Pages calls list for each page of a query in turn, newest first. It stops after the last page, after the
// first error, or if the cursor doesn't advance. The last page can be empty.
func Pages(
	ctx context.Context, list func(context.Context, Query) (Page, error), q Query,
) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		for q := q; ; {
			page, err := list(ctx, q)
			if !yield(page, err) || err != nil || page.Next == "" || page.Next == q.Below {
				return
			}
			q.Below = page.Next
		}
	}
}

// CandlePages is [Pages] for candles.
func CandlePages(
	ctx context.Context, list func(context.Context, CandleQuery) (CandlePage, error), q CandleQuery,
) iter.Seq2[CandlePage, error] {
	return func(yield func(CandlePage, error) bool) {
		for q := q; ; {
			page, err := list(ctx, q)
			if !yield(page, err) || err != nil || page.Next.IsZero() || page.Next.Equal(q.Until) {
				return
			}
			q.Until = page.Next
		}
	}
}
