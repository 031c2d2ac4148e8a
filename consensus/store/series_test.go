package store_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// A few unreadable entries don't hide the valid prices behind them. Many of them cause an error, which must not
// advise deleting them.
func TestSeriesSkipsAFewUnreadableEntries(t *testing.T) {
	t.Parallel()
	address := "sqlite:" + filepath.Join(t.TempDir(), "prices.db")
	prices := store.OpenWithTimeout(t, address, time.Minute)
	begin := time.Date(2025, time.November, 23, 9, 0, 0, 0, time.UTC)
	end := begin.Add(30 * time.Minute)
	var rows []consensus.Row
	for at := begin; at.Before(end); at = at.Add(time.Minute) {
		rows = append(rows, storetest.Unsigned(t, network, "ETH-USD", at, "100"))
	}
	if _, err := prices.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	pace := store.Pace{Interval: time.Minute, Heartbeat: time.Hour}
	series := store.NewSeries(prices, network, pace, func() time.Time { return end })
	pairs := []price.Pair{"ETH-USD"}

	execSQLite(t, address, "UPDATE prices SET price = '100,0' WHERE round_time >= '2025-11-23T09:28'")
	tickers, err := series.Tickers(t.Context(), pairs, begin)
	if err != nil {
		t.Fatal(err)
	}
	if got := tickers[0]; !got.Open.Time.Equal(begin) || !got.Newest.Time.Equal(begin.Add(27*time.Minute)) {
		t.Errorf("ticker = %+v, want the rounds at 09:00 and 09:27", got)
	}

	execSQLite(t, address, "UPDATE prices SET price = '100,0' WHERE round_time >= '2025-11-23T09:01'")
	_, tickersErr := series.Tickers(t.Context(), pairs, begin)
	_, heldErr := series.HeldAt(t.Context(), "ETH-USD", end)
	for _, err := range []error{tickersErr, heldErr} {
		if err == nil || !strings.Contains(err.Error(), "unreadable") ||
			strings.Contains(err.Error(), "delete") {
			t.Errorf("with many unreadable entries: got %v, want an error that says so and doesn't advise deleting them",
				err)
		}
	}
}
