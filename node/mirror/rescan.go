package mirror

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// A row can reach a source late, at any age, so the mirror rescans each of these windows and the whole history. A
// rescan pauses after each page that has nothing new, so its cost doesn't depend on the history.
var windows = [...]window{
	{0, 10 * time.Minute},
	{10 * time.Minute, 3 * time.Hour},
	{3 * time.Hour, 48 * time.Hour},
	{48 * time.Hour, 30 * 24 * time.Hour},
}

// window selects rounds by age. The windows don't overlap, so a rescan doesn't crawl through rows that another has
// just repaired.
type window struct{ minAge, maxAge time.Duration }

// rescanWindow cycles through a window, newest first. It leaves the reporting of failures to poll and
// rescanHistory.
func (f *nodeFollower) rescanWindow(ctx context.Context, w window) {
	var page span
	pause := minPause
	for global.Wait(ctx, pause) {
		page.since, page.pages = time.Now().Add(-w.maxAge), 1
		if page.until.IsZero() {
			page.until = time.Now().Add(-w.minAge)
		}
		t, err := f.scan(ctx, f.src, page)
		page, pause = f.pageAfter(ctx, page, t, err), f.pauseAfter(t, err)
	}
}

// rescanHistory cycles through the whole history, starting where the last run stopped. Without a bookmark it starts
// at a random round, so that frequent restarts can't starve the old rows even if bookmarks don't survive them.
func (f *nodeFollower) rescanHistory(ctx context.Context) {
	page := span{until: f.bookmark.get().Rescan}
	if page.until.IsZero() {
		page.until = f.randomRound(ctx, time.Time{})
	}
	pause := minPause
	for global.Wait(ctx, pause) {
		page.pages = 1
		t, err := f.scan(ctx, f.src, page)
		switch {
		case err != nil:
			f.reportHistory(ctx, err)
		case t.next == "":
			f.bookmark.setRescan(time.Now())
			if page.until.IsZero() { // only a cycle that skipped nothing clears a failure
				f.reportHistory(ctx, nil)
			}
		case !t.last.IsZero():
			f.bookmark.setRescan(t.last.Add(time.Second))
		}
		page, pause = f.pageAfter(ctx, page, t, err), f.pauseAfter(t, err)
	}
}

// pageAfter returns the page that a rescan reads next.
func (f *nodeFollower) pageAfter(ctx context.Context, page span, t tally, err error) span {
	switch {
	case err != nil: // retrying a broken page would keep the rescan from all the others
		return span{until: f.randomRound(ctx, page.since)}
	case t.next == "":
		return span{}
	}
	page.cursor = t.next
	return page
}

// pauseAfter returns the pause after a page of a rescan. A page with new rows is probably part of a larger hole, so
// the rescan hurries on, unless the backfill is already copying at full speed.
func (f *nodeFollower) pauseAfter(t tally, err error) time.Duration {
	if err != nil {
		return pauseAfterFailure(t)
	}
	if t.rows[stored] > 0 && !f.fillingGap.Load() {
		return 0
	}
	return max(minPause, time.Duration(t.total())*pausePerRow)
}

// randomRound returns a time between the first stored round at or after since and now. It returns the zero time if
// there is no such round.
func (m *mirror) randomRound(ctx context.Context, since time.Time) time.Time {
	first := m.firstRound(ctx, m.limit(since))
	if first.IsZero() {
		return first
	}
	return first.Add(rand.N(max(1, time.Since(first))))
}
