package node_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/skip"
)

// uplink serves requests from a handler while it is up.
type uplink struct {
	handler http.Handler
	isUp    atomic.Bool
}

func (u *uplink) RoundTrip(r *http.Request) (*http.Response, error) {
	if !u.isUp.Load() {
		return nil, syscall.ENETUNREACH
	}
	w := httptest.NewRecorder()
	u.handler.ServeHTTP(w, r)
	return w.Result(), nil
}

// A node starts without internet access, signs a price, loses access, and restarts.
func TestRecordedPricesAreSuggestedOnlyBeforeTheFirstPrice(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	const hint = "COMPOSE_PROFILES=offline"
	cfg := processConfig(t.TempDir())
	cfg.PriceURL, cfg.MinimumSignerCount, cfg.FetchPriceInterval = "", 1, 2*time.Second
	replay, err := source.NewReplay(source.Recorded(), cfg.Pairs, time.Second, time.Now)
	check(t, err)
	link := &uplink{handler: replay}
	run := func(steps func(*node.Node, *logBuffer)) {
		var log logBuffer
		market := source.New(source.Config{Sources: []string{"coinbase"}, Now: time.Now, Transport: link})
		ctx, stop := context.WithCancel(t.Context())
		n, err := node.New(ctx, cfg, node.Parts{Log: slog.New(slog.NewTextHandler(&log, nil)), Now: time.Now, Source: market})
		check(t, err)
		done := make(chan error, 1)
		go func() { done <- n.Run(ctx) }()
		defer func() {
			stop()
			check(t, <-done)
		}()
		steps(n, &log)
	}
	expect := func(when string, n *node.Node, line string, want bool) {
		global.Wait(t.Context(), health.Period) // the checks may be from before the log line
		checks := n.Checks()
		hasHint := slices.ContainsFunc(checks, func(c health.Check) bool { return strings.Contains(c.Remedy, hint) })
		if hasHint != want || strings.Contains(line, hint) != want {
			t.Errorf("%s: got the log line %q and the checks %+v, want %s in each: %t", when, line, checks, hint, want)
		}
	}
	run(func(n *node.Node, log *logBuffer) {
		expect("at first", n, log.wait(t, `(prices missing.*)`), true)
		link.isUp.Store(true)
		log.wait(t, `(price signed)`)
		link.isUp.Store(false)
		expect("in an outage", n, log.wait(t, `price signed(?s:.*)(prices missing.*)`), false)
	})
	run(func(n *node.Node, log *logBuffer) {
		expect("after a restart", n, log.wait(t, `(prices missing.*)`), false)
	})
}
