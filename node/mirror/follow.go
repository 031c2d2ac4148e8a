package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/api"
)

const (
	pollInterval = 2 * time.Second
	pausePerRow  = 100 * time.Millisecond
	minPause     = 10 * time.Second
	retryPause   = time.Minute // after a failed scan
)

// Follow copies the sources and serves the API until ctx is canceled.
func Follow(ctx context.Context, o Options, cfg *config.Config, log *slog.Logger, version string) error {
	return run(ctx, o, func(m *mirror) error { return m.follow(ctx, cfg, log, version) })
}

func (m *mirror) follow(ctx context.Context, cfg *config.Config, log *slog.Logger, version string) error {
	m.locateBookmarks(cfg.DataDir)
	server, err := api.Listen(ctx, api.Options{
		Addr: cfg.APIAddr, MetricsAddr: cfg.MetricsAddr, Origins: cfg.APIOrigins, Version: version, Log: log,
	})
	if err != nil {
		return fmt.Errorf("%w; choose another address with --addr", err)
	}
	log.Info("HTTP server started", "addr", server.Addr(), "version", version)
	served := newService(m, newStatus(log, server.Metrics()), cfg)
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
	followers := m.startScans(ctx, served, start) // before the polls, whose rows would hide where the last run stopped
	for _, f := range followers {
		start(func() { f.poll(ctx) })
	}
	if file, ok := m.policy.Dated.(*roster.File); ok {
		changed := func() {
			for _, f := range followers {
				global.Notify(f.rosterChanged)
			}
		}
		start(func() { file.Watch(ctx, time.Now, log, changed) })
	}
	return group.Wait()
}

// nodeFollower copies from a node, another mirror or a database. It runs three kinds of scans concurrently:
//
//   - poll copies the new rounds.
//   - backfill copies the earlier rounds that the database is missing, or that were never read from this source.
//   - The rescans slowly reread everything, for rows that reached the source late.
type nodeFollower struct {
	*mirror
	src           *source
	served        *service
	bookmark      *bookmark
	rosterChanged chan struct{} // capacity 1
	fillingGap    atomic.Bool   // the backfill is copying at full speed
}

// startScans starts every scan but the polls.
func (m *mirror) startScans(ctx context.Context, served *service, start func(func())) (followers []*nodeFollower) {
	gaps := m.gaps(ctx)
	for _, src := range m.sources {
		if src.isFile() {
			start(func() { m.copyFile(ctx, src, served) })
			continue
		}
		f := &nodeFollower{
			mirror: m, src: src, served: served, bookmark: m.openBookmark(src), rosterChanged: make(chan struct{}, 1),
		}
		followers = append(followers, f)
		for _, gap := range gaps { // the table overrules the bookmark, because it may have been restored from a backup
			f.bookmark.markUnread(gap)
		}
		f.saveBookmark()
		start(func() { f.keepSaving(ctx) })
		start(func() { f.keepBackfilling(ctx, gaps) })
		start(func() { f.rescanHistory(ctx) })
		for _, w := range windows {
			start(func() { f.rescanWindow(ctx, w) })
		}
	}
	return followers
}

// poll copies new rounds. It starts each scan at the newest round seen, whose other pairs may still be missing.
func (f *nodeFollower) poll(ctx context.Context) {
	since := time.Now().Add(-windows[0].maxAge)
	for {
		t, err := f.scan(ctx, f.src, span{since: since})
		if ctx.Err() != nil {
			return
		}
		if !errors.As(err, new(databaseError)) {
			f.served.polled(f.src, err)
		}
		if err == nil && t.newest.After(since) {
			f.bookmark.markRead(period{f.limit(since).Unix(), t.newest.Unix()}, t)
			since = t.newest
		}
		global.Wait(ctx, pollInterval)
	}
}

// keepBackfilling runs a backfill now, and another after each roster change, which can make skipped rows valid.
func (f *nodeFollower) keepBackfilling(ctx context.Context, gaps []period) {
	f.backfill(ctx, gaps)
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.rosterChanged:
			f.backfill(ctx, nil)
		}
	}
}

// keepSaving saves the bookmark periodically, and when the mirror stops.
func (f *nodeFollower) keepSaving(ctx context.Context) {
	for global.Wait(ctx, minPause) {
		f.saveBookmark()
	}
	f.saveBookmark()
}

func (f *nodeFollower) saveBookmark() {
	err := f.bookmark.save()
	if err != nil {
		err = fmt.Errorf("save bookmark: %w; make %s writable, or each restart will read the whole history",
			err, f.bookmarkDir)
	}
	f.served.record("bookmark of "+f.src.name, err)
}

// reportHistory passes the result of reading old rounds to the sources check.
func (f *nodeFollower) reportHistory(ctx context.Context, err error) {
	if ctx.Err() == nil && !errors.As(err, new(databaseError)) {
		f.served.record(historyOf(f.src.name), err)
	}
}

// copyFile copies a file, and starts over after a database error.
func (m *mirror) copyFile(ctx context.Context, src *source, served *service) {
	t, err := m.scan(ctx, src, span{})
	for errors.As(err, new(databaseError)) && global.Wait(ctx, retryPause) {
		t, err = m.scan(ctx, src, span{})
	}
	if ctx.Err() != nil {
		return
	}
	served.polled(src, err)
	if err == nil {
		served.copied(ctx, src, t)
	}
}

func (s *service) copied(ctx context.Context, src *source, t tally) {
	s.refresh(ctx)
	s.log.Info("history copied", "source", src.name, "rows", t.String())
}

func pauseAfterFailure(t tally) time.Duration {
	return max(retryPause, time.Duration(t.rows[invalid])*pausePerRow)
}
