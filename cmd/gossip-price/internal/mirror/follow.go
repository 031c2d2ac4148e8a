package mirror

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/api"
)

// A following mirror polls each node for new rounds. A row can also arrive late, at any age, so the mirror
// rescans each of these windows and the whole history. The pause after a rescan grows with the number of rows
// read, which limits the load on a source regardless of its size.
var windows = [...]time.Duration{10 * time.Minute, 3 * time.Hour, 48 * time.Hour}

const (
	pollInterval = 2 * time.Second
	pausePerRow  = 100 * time.Millisecond
	minPause     = 10 * time.Second
	retryPause   = time.Minute // after a failed rescan
)

// follow copies the sources and serves the API until ctx is canceled.
func (m *mirror) follow(ctx context.Context, env *cli.Env, cfg *config.Config, timing store.Pace) error {
	signal.Ignore(syscall.SIGPIPE) // keep running if the log consumer exits
	log := env.Logger(cfg.LogLevel, cfg.LogFormat)
	server, err := api.Listen(ctx, api.Options{
		Addr: cfg.APIAddr, MetricsAddr: cfg.MetricsAddr, Origins: cfg.APIOrigins, Version: env.Version, Log: log,
	})
	if err != nil {
		return fmt.Errorf("%w; choose another address with --addr", err)
	}
	log.Info("HTTP server started", "addr", server.Addr(), "version", env.Version)
	status := newStatus(log, server.Metrics())
	served := newService(m, status, cfg, timing)
	m.observer = served
	group, ctx := errgroup.WithContext(ctx)
	start := func(run func()) { group.Go(func() error { run(); return nil }) }
	group.Go(func() error { return server.Run(ctx) })
	if err := served.load(ctx); err != nil { // the scans find the newest prices too
		log.Warn("cannot load the stored prices", "err", err)
	}
	served.refresh(ctx)
	server.Attach(served)
	start(func() {
		for global.Wait(ctx, minPause) {
			served.refresh(ctx)
		}
	})
	start(func() {
		for pause := time.Duration(0); global.Wait(ctx, pause); pause = minPause {
			served.querySources(ctx)
		}
	})
	if file, ok := m.policy.Dated.(*roster.File); ok {
		start(func() { file.Watch(ctx, time.Now, log, func() {}) })
	}
	for _, src := range m.sources {
		start(func() { m.rescanAll(ctx, src, served) })
		if src.client == nil {
			continue
		}
		start(func() { m.poll(ctx, src, status) })
		for _, window := range windows {
			start(func() { m.rescan(ctx, src, window) })
		}
	}
	return group.Wait()
}

// poll copies new rounds. It starts each scan at the newest round seen, whose other pairs may still be missing.
func (m *mirror) poll(ctx context.Context, src *source, status *status) {
	since := time.Now().Add(-windows[0])
	for {
		t, err := m.scan(ctx, src, since, time.Time{})
		if ctx.Err() != nil {
			return
		}
		if !errors.As(err, new(databaseError)) {
			status.polled(src, err)
		}
		if err == nil && t.newest.After(since) {
			since = t.newest
		}
		global.Wait(ctx, pollInterval)
	}
}

// rescan repeatedly copies the rounds of a recent window. It leaves the reporting of failures to poll.
func (m *mirror) rescan(ctx context.Context, src *source, window time.Duration) {
	for pause := minPause; global.Wait(ctx, pause); {
		pause = pauseAfter(m.scan(ctx, src, time.Now().Add(-window), time.Time{}))
	}
}

// rescanAll repeatedly copies a node's whole history, or copies a file once.
func (m *mirror) rescanAll(ctx context.Context, src *source, served *service) {
	for complete := false; ; {
		t, err := m.copyAll(ctx, src)
		if ctx.Err() != nil {
			return
		}
		if err == nil && !complete {
			complete = true
			served.refresh(ctx)
			served.log.Info("history copied", "source", src.name, "rows", t.String())
		}
		if !errors.As(err, new(databaseError)) {
			if src.client == nil {
				served.polled(src, err)
				return
			}
			served.record(historyOf(src.name), err)
		}
		if !global.Wait(ctx, pauseAfter(t, err)) {
			return
		}
	}
}

func pauseAfter(t tally, err error) time.Duration {
	if err != nil {
		return max(retryPause, time.Duration(t.rows[invalid])*pausePerRow)
	}
	return max(minPause, time.Duration(t.total())*pausePerRow)
}
