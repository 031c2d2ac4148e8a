package mirror

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/signal"
	"slices"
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

// A following mirror fills the gaps in its database when it starts, and polls each node for new rounds. A row can
// also arrive late, at any age, so the mirror rescans each of these windows. Only a rescan reads stored rows again,
// and it pauses after each page that has nothing new, so its cost depends on neither the history nor the sources.
var windows = [...]time.Duration{10 * time.Minute, 3 * time.Hour, 48 * time.Hour, wholeHistory}

const (
	wholeHistory = 100 * 365 * 24 * time.Hour
	pollInterval = 2 * time.Second
	pausePerRow  = 100 * time.Millisecond
	minPause     = 10 * time.Second
	retryPause   = time.Minute // after a failed scan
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
	m.startScans(ctx, served, start) // before the polls, whose rows would hide where the last run stopped
	for _, src := range m.sources {
		if src.client != nil {
			start(func() { m.poll(ctx, src, status) })
		}
	}
	return group.Wait()
}

// startScans starts every scan but the polls. The sources begin their rescans one after another.
func (m *mirror) startScans(ctx context.Context, served *service, start func(func())) {
	gaps := m.gaps(ctx)
	for i, src := range m.sources {
		if src.client == nil {
			start(func() { m.fill(ctx, src, []span{{}}, served) })
			continue
		}
		start(func() { m.fill(ctx, src, gaps, served) })
		for _, window := range windows {
			start(func() { m.rescan(ctx, src, window, time.Duration(i+1)*minPause, served.status) })
		}
	}
}

// poll copies new rounds. It starts each scan at the newest round seen, whose other pairs may still be missing.
func (m *mirror) poll(ctx context.Context, src *source, status *status) {
	since := time.Now().Add(-windows[0])
	for {
		t, err := m.scan(ctx, src, span{since: since})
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

// fill copies the gaps from a source. After a failure it resumes, unless the source is an unreadable file.
func (m *mirror) fill(ctx context.Context, src *source, gaps []span, served *service) {
	var sum tally
	for gaps = slices.Clone(gaps); len(gaps) > 0; {
		t, err := m.scan(ctx, src, gaps[0])
		if ctx.Err() != nil {
			return
		}
		for r, n := range t.rows {
			sum.rows[r] += n
		}
		switch {
		case errors.As(err, new(databaseError)):
		case src.client != nil:
			served.record(historyOf(src.name), err)
		default:
			if served.polled(src, err); err != nil {
				return
			}
		}
		if err == nil {
			gaps = gaps[1:]
			continue
		}
		if !t.oldest.IsZero() {
			gaps[0].until = t.oldest.Add(time.Second)
		}
		global.Wait(ctx, m.pauseAfter(t, err))
	}
	src.filled.Store(true)
	served.refresh(ctx)
	served.log.Info("history copied", "source", src.name, "rows", sum.String())
}

// rescan cycles through a window one page at a time, newest first. After the first page it skips to a random round,
// and likewise after a failure, so that neither restarts nor a broken page confine it to one part of the window.
func (m *mirror) rescan(ctx context.Context, src *source, window, pause time.Duration, status *status) {
	for next, skip := (span{}), true; global.Wait(ctx, pause); {
		next.since, next.onePage = m.limit(time.Now().Add(-window)), true
		t, err := m.scan(ctx, src, next)
		if window == wholeHistory && src.filled.Load() && ctx.Err() == nil && !errors.As(err, new(databaseError)) {
			status.record(historyOf(src.name), err) // poll reports the failures in recent rounds
		}
		switch {
		case err != nil || t.next == "":
			next = span{}
		case skip:
			oldest := m.firstRound(ctx, next.since)
			next.until = oldest.Add(rand.N(max(1, t.newest.Sub(oldest))))
		default:
			next.cursor = t.next
		}
		skip, pause = err != nil, m.pauseAfter(t, err)
	}
}

// pauseAfter returns the pause before the next scan. The sources share the rate that pausePerRow allows.
func (m *mirror) pauseAfter(t tally, err error) time.Duration {
	if err != nil {
		return max(retryPause, time.Duration(t.rows[invalid])*pausePerRow)
	} else if t.rows[stored] > 0 {
		return 0
	}
	return max(minPause, time.Duration(t.total()*len(m.sources))*pausePerRow)
}
