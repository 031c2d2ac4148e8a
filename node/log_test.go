package node_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/skip"
)

// Log lines, API responses and rows use identical network and round_time values, so they can be joined.
func TestLogAndRowsShareNetworkAndRoundTime(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	cfg := processConfig(t.TempDir())
	replay, err := source.NewReplay(source.Recorded(), cfg.Pairs, time.Second, time.Now)
	check(t, err)
	exchange := httptest.NewServer(replay)
	defer exchange.Close()
	cfg.PriceURL = exchange.URL
	cfg.MinimumSignerCount = 1
	cfg.FetchPriceInterval = 2 * time.Second
	cfg.SettlePeriod = time.Second
	cfg.FlushInterval = time.Second

	var log logBuffer
	handler := slog.NewJSONHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- node.Serve(ctx, cfg, node.Parts{Log: slog.New(handler), Now: time.Now}, "test") }()
	defer func() {
		stop()
		check(t, <-served)
	}()
	client := api.NewClient(log.wait(t, `"HTTP server started","addr":"([^"]+)"`))
	written := log.wait(t, `"prices written to the database",.*"round_time":"([^"]+)"`)
	want := roundKey{Network: cfg.Network, RoundTime: written}

	var stored struct{ Prices []roundKey }
	check(t, client.Get(ctx, "/v1/prices", nil, &stored))
	var round roundKey
	check(t, client.Get(ctx, "/v1/rounds/"+written, nil, &round))
	if !slices.Contains(stored.Prices, want) || round.RoundTime != written {
		t.Errorf("the log has %v, the rows have %v and the round has %v; want them to match", want, stored.Prices, round)
	}
	log.wait(t, `("msg":"source queried")`)
	logged := log.messagesAbout(t, want)
	for _, message := range []string{"price observed", "price signed"} {
		if !slices.Contains(logged, message) {
			t.Errorf("messages about the round = %q, want them to include %q", logged, message)
		}
	}
}

type roundKey struct {
	Network   string `json:"network"`
	RoundTime string `json:"round_time"`
}

// messagesAbout returns the messages in a JSON log that refer to the given round.
func (l *logBuffer) messagesAbout(t *testing.T, round roundKey) (messages []string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for text := range strings.Lines(l.text.String()) {
		var line struct {
			roundKey
			Msg string `json:"msg"`
		}
		check(t, json.Unmarshal([]byte(text), &line))
		if line.roundKey == round {
			messages = append(messages, line.Msg)
		}
	}
	return messages
}
