package api_test

import (
	"context"
	"encoding/csv"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// market is a node with a real database. It has an ETH-USD price for each of the 1,500 minutes before firstRound,
// rising by 1 up to 1999, and one price for a pair that was removed from GP_PAIRS.
type market struct {
	*fake
	prices    store.Prices
	series    *store.Series
	pagesLeft atomic.Int64 // until the database fails
}

func newMarket(t *testing.T) *market {
	t.Helper()
	prices, err := store.Open(t.Context(), "sqlite:"+filepath.Join(t.TempDir(), "prices.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prices.Close() })
	noon := time.Unix(firstRound, 0)
	rows := []consensus.Row{storetest.Unsigned(t, "test", "OLD-USD", noon.AddDate(0, 0, -9), "5")}
	for i := 1; i <= 1500; i++ {
		round := noon.Add(-time.Duration(i) * time.Minute)
		rows = append(rows, storetest.Unsigned(t, "test", "ETH-USD", round, strconv.Itoa(2000-i)))
	}
	if _, err := prices.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	m := &market{fake: newFake(t), prices: prices}
	m.series = store.NewSeries(prices, "test", store.Pace{Interval: time.Minute}, func() time.Time { return time.Unix(firstRound+1260, 0) })
	m.pagesLeft.Store(1000)
	return m
}

func (m *market) Pairs() []price.Pair         { return []price.Pair{"ETH-USD", "BTC-USD", "NEW-USD"} }
func (m *market) MadeUp(pair price.Pair) bool { return pair == "BTC-USD" }
func (m *market) Series() *store.Series       { return m.series }

func (m *market) StoredPrices(ctx context.Context, q store.Query) (store.Page, error) {
	if m.pagesLeft.Add(-1) < 0 {
		return store.Page{}, errors.New("disk on fire")
	}
	q.Network = "test"
	return m.prices.List(ctx, q)
}

func TestCandleAndPairRoutesSummarizeStoredPrices(t *testing.T) {
	t.Parallel()
	_, get := serve(t, newMarket(t))
	const candles = "/v1/candles?pair=ETH-USD"
	const eleven = `{"start":"2026-01-02T11:00:00.000Z","pair":"ETH-USD","open":"1940","high":"1999",` +
		`"low":"1940","close":"1999","count":60,"twap":"1969.5"}`
	for target, want := range map[string]struct {
		status int
		part   string
	}{
		candles + "&limit=1":                               {200, `"candles":[` + eleven + `],"next":"2026-01-02T11:00:00Z"`},
		candles + "&cursor=2026-01-01T12:00:00Z":           {200, `"count":60,"twap":"529.5"}],"next":null`},
		candles + "&from=2026-01-02T11:00Z&to=13:00":       {200, `"candles":[` + eleven + `],"next":null`},
		candles + "&every=1d&from=20260101&until=20260101": {200, `"open":"500","high":"1279"`},
		candles + "&since=24h":                             {200, `"candles":[],"next":null`},
		"/v1/candles?pair=new/usd":                         {200, `"candles":[]`},
		"/v1/candles?pair=OLD-USD":                         {200, `"close":"5"`},
		"/v1/candles?pair=XRP-USD":                         {404, "unknown pair XRP-USD"},
		"/v1/candles.csv?pair=XRP-USD":                     {404, "unknown pair XRP-USD"},
		"/v1/prices.csv?pair=XRP-USD":                      {404, "unknown pair XRP-USD"},
		"/v1/candles?pair=BTC-USD":                         {200, `"made_up":true`},
		candles + "&format=csv":                            {400, "/v1/candles.csv"},
		"/v1/candles?limit=1":                              {200, `"candles":[` + eleven},
		candles + "&every=7m":                              {400, "divides a day"},
		candles + "&every=1M":                              {400, "divides a day"},
		candles + "&cursor=x":                              {400, "cursor"},
		candles + "&from=2026-01-01&since=1h":              {400, "since is an alias for from"},
		candles + "&from=2026-01-02&to=2026-01-01":         {400, "before it starts"},
		"/v1/candles.csv?pair=ETH-USD&from=1767351600": {
			200, "start,pair,open,high,low,close,count,twap\n2026-01-02T11:00:00.000Z,ETH-USD,1940,1999,1940,1999,60,1969.5\n",
		},
		"/v1/pairs": {200, `"pairs":[{"pair":"ETH-USD","price":"2001.01","round_time":"2026-01-02T12:20:00.000Z",` +
			`"open_24h":"581","open_time":"2026-01-01T12:21:00.000Z","change_24h_percent":"244.4079","stale":false},` +
			`{"pair":"BTC-USD","price":"2000.01","round_time":"2026-01-02T12:20:00.000Z","open_24h":null,` +
			`"open_time":null,"change_24h_percent":null,"stale":false,"made_up":true},{"pair":"NEW-USD","price":null`},
	} {
		if got := get(target); got.Code != want.status || !strings.Contains(got.Body.String(), want.part) {
			t.Errorf("%s: got %d %.1000s, want %d with %s", target, got.Code, got.Body, want.status, want.part)
		}
	}
}

// The default pair is the first in GP_PAIRS, so appending one that sorts earlier doesn't switch clients to it.
func TestDefaultPairIsFirstConfiguredPair(t *testing.T) {
	t.Parallel()
	_, get := serve(t, newMarket(t))
	for _, target := range []string{"/v1/prices/latest", "/v1/prices/latest?at=2026-01-02T12:30Z", "/v1/candles.csv"} {
		got := get(target)
		if body := got.Body.String(); got.Code != 200 || !strings.Contains(body, "ETH-USD") || strings.Contains(body, "BTC-USD") {
			t.Errorf("%s: got %d %.300s, want 200 with only ETH-USD", target, got.Code, body)
		}
	}
}

// A CSV export has every row, however many pages that takes. If the database fails midway, the client sees an
// error instead of a shorter file.
func TestCSVExportIsCompleteOrFailsVisibly(t *testing.T) {
	t.Parallel()
	node := newMarket(t)
	s, _ := serve(t, node)
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	download := func(target string) (lines, status int, err error) {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+target, http.NoBody)
		response, err := server.Client().Do(request)
		if err != nil {
			return 0, 0, err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return 0, response.StatusCode, nil
		}
		records, err := csv.NewReader(response.Body).ReadAll()
		return len(records), response.StatusCode, err
	}
	for target, want := range map[string]int{
		"/v1/prices.csv": 1501, "/v1/prices.csv?pair=ETH-USD&from=2026-01-02": 720, "/v1/prices.csv?since=1h": 0,
		"/v1/candles.csv?pair=ETH-USD&every=1m": 1500,
	} {
		if lines, _, err := download(target); lines != want+1 || err != nil {
			t.Errorf("%s: got %d lines, %v; want %d", target, lines, err, want+1)
		}
	}
	node.pagesLeft.Store(2)
	if lines, _, err := download("/v1/prices.csv"); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the database fails midway: got %d lines, %v; want io.ErrUnexpectedEOF", lines, err)
	}
	if _, status, err := download("/v1/prices.csv"); status != http.StatusServiceUnavailable {
		t.Errorf("the database fails at once: got %d, %v; want 503", status, err)
	}
}

// stuckReader is a client that reads nothing until it is released.
type stuckReader struct {
	*httptest.ResponseRecorder
	stuck   chan<- struct{}
	release <-chan struct{}
}

func (r *stuckReader) Write([]byte) (int, error) {
	r.stuck <- struct{}{}
	<-r.release
	return 0, io.ErrClosedPipe
}

// Concurrent exports are limited, and slow ones don't block other database queries.
func TestSlowCSVExportsDoNotBlockOtherQueries(t *testing.T) {
	t.Parallel()
	s, get := serve(t, newMarket(t))
	stuck := make(chan struct{}, 10*api.MaxExports)
	release := make(chan struct{})
	var readers sync.WaitGroup
	for range api.MaxExports {
		readers.Go(func() {
			defer func() { _ = recover() }() // http.ErrAbortHandler
			w := &stuckReader{httptest.NewRecorder(), stuck, release}
			s.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/v1/prices.csv", http.NoBody))
		})
		<-stuck
	}
	if file, page := get("/v1/prices.csv").Code, get("/v1/prices").Code; file != 503 || page != 200 {
		t.Errorf("got %d for another export and %d for a page, want 503 and 200", file, page)
	}
	close(release)
	readers.Wait()
	if got := get("/v1/prices.csv").Code; got != 200 {
		t.Errorf("export after the others ended: got %d, want 200", got)
	}
}
