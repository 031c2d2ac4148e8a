package node_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
)

// exchange serves recorded prices, or acts as a proxy for live ones.
type exchange struct {
	replay *source.Replay
	isLive atomic.Bool
	isDown atomic.Bool // a proxy returns its own error page
}

func (e *exchange) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case e.isDown.Load():
		http.NotFound(w, r)
	case e.isLive.Load():
		response := httptest.NewRecorder()
		e.replay.ServeHTTP(response, r)
		_, _ = response.Body.WriteTo(w) // without the headers
	default:
		e.replay.ServeHTTP(w, r)
	}
}

// loneNode returns the settings of a node that is a quorum of its own, and its exchange.
func loneNode(t *testing.T) (config.Config, *exchange) {
	t.Helper()
	cfg := processConfig(t.TempDir())
	replay, err := source.NewReplay(source.Recorded(), cfg.Pairs, time.Second, time.Now)
	check(t, err)
	e := &exchange{replay: replay}
	server := httptest.NewServer(e)
	t.Cleanup(server.Close)
	cfg.PriceURL, cfg.Sources, cfg.DatabaseURL = server.URL, []string{"coinbase"}, newDatabase(t)
	cfg.MinimumSignerCount, cfg.FetchPriceInterval = 1, 2*time.Second
	return cfg, e
}

func newDatabase(t *testing.T) string {
	t.Helper()
	return "sqlite:" + filepath.Join(t.TempDir(), "prices.db")
}

// runWhile runs a node until steps returns.
func runWhile(t *testing.T, cfg config.Config, steps func(*node.Node, *logBuffer)) {
	t.Helper()
	var log logBuffer
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	n, err := node.New(ctx, cfg, node.Parts{Log: slog.New(slog.NewTextHandler(&log, nil)), Now: time.Now})
	check(t, err)
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	defer func() {
		stop()
		check(t, <-done)
	}()
	steps(n, &log)
}

func wantPrice(t *testing.T, cfg config.Config, isRecorded bool) {
	t.Helper()
	runWhile(t, cfg, func(n *node.Node, log *logBuffer) {
		log.wait(t, `(price signed)`)
		if got := n.Recorded(); got != isRecorded {
			t.Errorf("Recorded() = %t, want %t", got, isRecorded)
		}
	})
}

// wantRefusal expects the node to fail before it has observed a price.
func wantRefusal(t *testing.T, cfg config.Config, cause string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	observe := func(e node.Event) {
		if len(e.Quotes) > 0 {
			t.Errorf("the node observed %v, want no price", e.Quotes)
		}
	}
	n, err := node.New(ctx, cfg, node.Parts{Log: slog.New(slog.DiscardHandler), Now: time.Now, Observe: observe})
	if err == nil {
		err = n.Run(ctx)
	}
	if err == nil || !strings.Contains(err.Error(), cause) || !strings.Contains(err.Error(), "GP_NETWORK") {
		t.Errorf("got error %v, want one that says %q and names GP_NETWORK", err, cause)
	}
}

func markDatabase(t *testing.T, cfg config.Config, kind store.Kind) {
	t.Helper()
	prices, err := store.Open(t.Context(), cfg.DatabaseURL)
	check(t, err)
	_, err = prices.Mark(t.Context(), cfg.Network, kind)
	check(t, err)
	check(t, prices.Close())
}

func TestTrialNeverGoesLiveUnderItsName(t *testing.T) {
	t.Parallel()
	const cause = "has signed recorded prices"
	cfg, e := loneNode(t)
	wantPrice(t, cfg, true)
	e.isDown.Store(true)
	runWhile(t, cfg, func(n *node.Node, log *logBuffer) {
		log.wait(t, `(prices missing)`)
		if !n.Recorded() {
			t.Error("the prices lost their mark while the source was down")
		}
	})
	e.isDown.Store(false)
	e.isLive.Store(true)
	for _, change := range []func(*config.Config){
		func(*config.Config) {},
		func(c *config.Config) { c.DataDir = t.TempDir() },
		func(c *config.Config) { c.DatabaseURL = newDatabase(t) },
	} {
		changed := cfg
		change(&changed)
		wantRefusal(t, changed, cause)
		changed.PriceURL = ""
		parts := node.Parts{Log: slog.New(slog.DiscardHandler), Now: time.Now}
		if _, err := node.New(t.Context(), changed, parts); err == nil || !strings.Contains(err.Error(), cause) {
			t.Fatalf("without GP_PRICEURL, New = %v, want an error that says %q", err, cause)
		}
	}
	cfg.Network = "live"
	wantPrice(t, cfg, false)
}

func TestLiveNetworkSkipsRecordedPricesAndResumes(t *testing.T) {
	t.Parallel()
	cfg, e := loneNode(t)
	e.isLive.Store(true)
	wantPrice(t, cfg, false)
	newDirectory, otherDatabase := cfg, cfg
	newDirectory.DataDir, otherDatabase.DatabaseURL = t.TempDir(), newDatabase(t)
	for _, cfg := range []config.Config{newDirectory, otherDatabase} {
		e.isLive.Store(false)
		runWhile(t, cfg, func(n *node.Node, log *logBuffer) {
			log.wait(t, `(prices missing.*live network's history.*GP_NETWORK)`)
			if n.Recorded() {
				t.Error("the node marks its live prices as recorded")
			}
			e.isLive.Store(true)
			log.wait(t, `(price signed)`)
		})
	}
}

func TestTrialJournalNeverFillsALiveDatabase(t *testing.T) {
	t.Parallel()
	cfg, _ := loneNode(t)
	wantPrice(t, cfg, true)
	cfg.DatabaseURL = newDatabase(t)
	markDatabase(t, cfg, store.Live)
	wantRefusal(t, cfg, "live network's history")
}

// A member with a wrong GP_PRICEURL may be the first to mark a database that the last release filled.
func TestAnotherNodesMarkNeverStopsALiveNode(t *testing.T) {
	t.Parallel()
	cfg, e := loneNode(t)
	e.isLive.Store(true)
	wantPrice(t, cfg, false)
	cfg.DatabaseURL = newDatabase(t)
	markDatabase(t, cfg, store.Recorded)
	wantPrice(t, cfg, true)

	journal, err := store.OpenJournal(t.Context(), cfg.JournalPath(), cfg.Network, slog.New(slog.DiscardHandler))
	check(t, err)
	check(t, journal.SetKind(t.Context(), "")) // as the last release left it
	check(t, journal.Close())
	wantPrice(t, cfg, true)
}

func TestNetworkWithOnlyCustomSourcesIsLive(t *testing.T) {
	t.Parallel()
	trial, _ := loneNode(t)
	file := filepath.Join(t.TempDir(), "feeds.yaml")
	feeds := "sources: {fund: {url: '" + trial.PriceURL + "/v2/exchange-rates?currency=ETH', price: $.data.rates.USD, pair: ETH-USD}}\n" +
		"pairs: {ETH-USD: {sources: [fund]}}\n"
	check(t, os.WriteFile(file, []byte(feeds), 0o600))
	live := trial
	check(t, live.ReadFeeds(file))
	if markets := live.Feeds.ExchangeMarkets(live.Pairs, live.Sources); len(markets) > 0 {
		t.Fatalf("the node would query the real exchanges for %v", markets)
	}
	live.PriceURL = ""
	wantPrice(t, live, false)
	runWhile(t, trial, func(_ *node.Node, log *logBuffer) { log.wait(t, `(live network's history)`) })
}
