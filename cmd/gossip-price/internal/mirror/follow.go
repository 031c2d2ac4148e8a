package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/signal"
	"slices"
	"sync"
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
// also arrive late, at any age, so the mirror rescans each of these windows and the whole history. A rescan pauses
// after each page that has nothing new, so its cost doesn't depend on the history.
var windows = [...]time.Duration{10 * time.Minute, 3 * time.Hour, 48 * time.Hour}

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
	server.Metrics().MustRegister(checkCollector(served.Checks))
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

// startScans starts every scan but the polls. The rescan of the whole history waits until fill ends or fails, because
// it would split a gap into parts that are too short for a restart to find.
func (m *mirror) startScans(ctx context.Context, served *service, start func(func())) {
	gaps := m.gaps(ctx)
	for _, src := range m.sources {
		if src.client == nil {
			start(func() { m.copyFile(ctx, src, served) })
			continue
		}
		rescanAll := sync.OnceFunc(func() { start(func() { m.rescan(ctx, src, wholeHistory, served.status) }) })
		start(func() { m.fill(ctx, src, gaps, served, rescanAll) })
		for _, window := range windows {
			start(func() { m.rescan(ctx, src, window, served.status) })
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

// copyFile copies a file, and starts over after a database error.
func (m *mirror) copyFile(ctx context.Context, src *source, served *service) {
	t, err := m.scan(ctx, src, span{})
	for errors.As(err, new(databaseError)) && global.Wait(ctx, retryPause) {
		t, err = m.scan(ctx, src, span{})
	}
	if ctx.Err() == nil {
		if served.polled(src, err); err == nil {
			served.copied(ctx, src, t)
		}
	}
}

// fill copies the gaps from a node, and moves a failed part to the end. It copies a gap that has a lower bound in
// parts, oldest first, so that an interruption leaves the rest next to the recent rounds, where a restart finds it.
func (m *mirror) fill(ctx context.Context, src *source, gaps []span, served *service, rescanAll func()) {
	var sum tally
	began := time.Now() // poll covers the later rounds
	for step := minGap; len(gaps) > 0; {
		part, rest := gaps[0], gaps[1:]
		end := m.limit(part.since).Add(step).Truncate(time.Second)
		if !part.since.IsZero() && end.Before(cmp.Or(part.until, began)) {
			part.until, rest = end, slices.Concat([]span{{since: end, until: part.until}}, rest)
		}
		t, err := m.scan(ctx, src, part)
		for r, n := range t.rows {
			sum.rows[r] += n
		}
		if step *= 2; t.total() > 0 || err != nil || len(rest) < len(gaps) { // only an empty stretch grows the step
			step = minGap
		}
		if gaps = rest; err == nil {
			continue
		}
		if !t.last.IsZero() {
			part.until = t.last.Add(time.Second)
		}
		gaps = slices.Concat(rest, []span{part})
		served.scannedHistory(ctx, src, err)
		if rescanAll(); !global.Wait(ctx, pauseAfter(t, err)) {
			return
		}
	}
	served.scannedHistory(ctx, src, nil)
	served.copied(ctx, src, sum)
	rescanAll()
}

func (s *service) copied(ctx context.Context, src *source, t tally) {
	s.refresh(ctx)
	s.log.Info("history copied", "source", src.name, "rows", t.String())
}

// rescan cycles through a window one page at a time, newest first. After the first page it skips to a random round,
// and likewise after a failure, so that neither restarts nor a broken page confine it to one part of the window.
// Only a cycle that skipped nothing clears a failure. poll reports the failures in recent rounds.
func (m *mirror) rescan(ctx context.Context, src *source, window time.Duration, status *status) {
	for next, skip, pause := (span{}), true, minPause; global.Wait(ctx, pause); {
		next.since, next.onePage = m.limit(time.Now().Add(-window)), true
		t, err := m.scan(ctx, src, next)
		if window == wholeHistory && (err != nil || t.next == "" && next.until.IsZero()) {
			status.scannedHistory(ctx, src, err)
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
		skip, pause = err != nil, pauseAfter(t, err)
	}
}

func (s *status) scannedHistory(ctx context.Context, src *source, err error) {
	if ctx.Err() == nil && !errors.As(err, new(databaseError)) {
		s.record(historyOf(src.name), err)
	}
}

func pauseAfter(t tally, err error) time.Duration {
	if err != nil {
		return max(retryPause, time.Duration(t.rows[invalid])*pausePerRow)
	} else if t.rows[stored] > 0 {
		return 0
	}
	return max(minPause, time.Duration(t.total())*pausePerRow)
}
