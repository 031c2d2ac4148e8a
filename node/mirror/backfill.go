package mirror

import (
	"context"
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// chunkPages is the number of pages that a backfill reads between two updates of the bookmark.
	chunkPages = 20
	// pausePerKnownRow limits the cost of a backfill that finds nothing new, as after the loss of a bookmark.
	pausePerKnownRow = time.Millisecond
)

// task is a period that a backfill has yet to read.
type task struct {
	period
	isGap bool // the database had no rows there, so the task runs without pauses
}

func (todo task) pauseAfter(t tally, err error) time.Duration {
	if err != nil {
		return pauseAfterFailure(t)
	}
	if todo.isGap || t.rows[stored] > 0 {
		return 0
	}
	return time.Duration(t.total()) * pausePerKnownRow
}

// backfill reads the database's gaps, and then the other unread rounds, each newest first. It logs "history copied"
// only when it has read them all. A task that fails moves to the end of the queue.
func (f *nodeFollower) backfill(ctx context.Context, gaps []period) {
	var sum tally
	var pause time.Duration
	queue := f.plan(gaps)
	for len(queue) > 0 {
		if !global.Wait(ctx, pause) {
			return
		}
		rest, t, err := f.readChunk(ctx, queue[0])
		sum.add(t)
		pause = rest.pauseAfter(t, err)
		switch {
		case err != nil:
			f.reportHistory(ctx, err)
			queue = requeue(queue[1:], rest)
		case rest.isEmpty():
			queue = queue[1:]
		default:
			queue[0] = rest
		}
		select {
		case <-f.rosterChanged: // a broken page can keep this backfill from ever ending
			queue = f.plan(nil)
		default:
		}
	}
	f.reportHistory(ctx, nil)
	f.saveBookmark()
	f.served.copied(ctx, f.src, sum)
}

// plan returns the tasks of a backfill. They end now, because poll covers the later rounds.
func (f *nodeFollower) plan(gaps []period) (queue []task) {
	now := time.Now().Unix()
	add := func(p period, isGap bool) {
		p.To = min(p.To, now)
		if !p.isEmpty() {
			queue = append(queue, task{p, isGap})
		}
	}
	unread := f.bookmark.get().Unread
	for _, gap := range gaps {
		add(gap, true)
		unread = unread.without(gap)
	}
	for _, p := range unread {
		add(p, false)
	}
	return queue
}

// readChunk copies the newest pages of a task, and returns the rest of the task, even after an error.
func (f *nodeFollower) readChunk(ctx context.Context, todo task) (rest task, t tally, err error) {
	f.fillingGap.Store(todo.isGap)
	defer f.fillingGap.Store(false)
	todo.From = f.limit(time.Unix(todo.From, 0)).Unix() // earlier rounds stay unread, in case --since changes
	chunk := todo.span()
	chunk.pages = chunkPages
	t, err = f.scan(ctx, f.src, chunk)

	rest = todo
	switch {
	case err == nil && t.next == "":
		rest.To = rest.From
	case !t.last.IsZero() && t.last.Unix()+1 < todo.To:
		rest.To = t.last.Unix() + 1 // the next page may have more pairs of that round
	case err == nil:
		err = fmt.Errorf("read %s: no older round in %d pages", f.src.name, chunkPages)
	}
	f.bookmark.markRead(period{rest.To, todo.To}, t)
	return rest, t, err
}

// requeue appends a failed task in two halves, so that a broken page can't hold back all the older rounds.
func requeue(queue []task, failed task) []task {
	length := failed.To - failed.From
	if length <= int64(minGap/time.Second) || len(queue) >= maxPeriods {
		return append(queue, failed)
	}
	older, newer := failed, failed
	older.To = failed.From + length/2
	newer.From = older.To
	return append(queue, older, newer)
}
