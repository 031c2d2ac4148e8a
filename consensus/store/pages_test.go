package store_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
)

func TestPagesStopsAtEndStuckCursorOrError(t *testing.T) {
	t.Parallel()
	errDown := errors.New("database is down")
	for name, c := range map[string]struct {
		next map[store.Cursor]store.Cursor // a query for any other cursor fails
		want []store.Cursor
		err  error
	}{
		"to the end":     {next: map[store.Cursor]store.Cursor{"": "a", "a": ""}, want: []store.Cursor{"", "a"}},
		"stuck cursor":   {next: map[store.Cursor]store.Cursor{"": "a", "a": "a"}, want: []store.Cursor{"", "a"}},
		"until an error": {next: map[store.Cursor]store.Cursor{"": "a"}, want: []store.Cursor{"", "a"}, err: errDown},
	} {
		var queried []store.Cursor
		list := func(_ context.Context, q store.Query) (store.Page, error) {
			queried = append(queried, q.Below)
			if next, ok := c.next[q.Below]; ok {
				return store.Page{Next: next}, nil
			}
			return store.Page{Next: "ignored"}, errDown
		}
		var last error
		for _, err := range store.Pages(t.Context(), list, store.Query{}) {
			last = err
		}
		if !slices.Equal(queried, c.want) || !errors.Is(last, c.err) {
			t.Errorf("%s: queried %q and ended with %v, want %q and %v", name, queried, last, c.want, c.err)
		}
	}
}

func TestCandlePagesStopsAtStuckCursor(t *testing.T) {
	t.Parallel()
	var queried []int64
	list := func(_ context.Context, q store.CandleQuery) (store.CandlePage, error) {
		queried = append(queried, q.Until.Unix())
		return store.CandlePage{Next: time.Unix(max(100, q.Until.Unix()-100), 0)}, nil // sticks at 100
	}
	for _, err := range store.CandlePages(t.Context(), list, store.CandleQuery{Until: time.Unix(300, 0)}) {
		if err != nil {
			t.Fatal(err)
		}
	}
	if want := []int64{300, 200, 100}; !slices.Equal(queried, want) {
		t.Errorf("queried until %v, want %v", queried, want)
	}
}
