// Package disk puts a limit on waits for a disk.
//
// Nothing interrupts a system call on a disk that hangs. So the work runs in a goroutine of its own, and the
// caller stops waiting for it. A Queue also limits how many jobs run at once, so that goroutines don't pile up
// behind a hang.
package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"
)

// Do runs work in a new goroutine and returns its error, or gives up when ctx ends. Work runs to its end in
// either case, so it must not share memory that the caller uses after an error.
//
// If Do gives up, abandoned runs when work has ended, to release what the caller never received. It may be
// nil.
func Do(ctx context.Context, work func() error, abandoned func()) error {
	_, err := do(ctx, work, abandoned)
	return err
}

// do is Do, and also reports whether the error is the result of work.
func do(ctx context.Context, work func() error, abandoned func()) (finished bool, err error) {
	// Without a buffer both sides agree on whether the result arrived, and so on which of them cleans up.
	result := make(chan error)
	go func() {
		err := work()
		select {
		case result <- err:
		case <-ctx.Done():
			if abandoned != nil {
				abandoned()
			}
		}
	}()
	select {
	case err := <-result:
		return true, err
	case <-ctx.Done():
		return false, reason(ctx)
	}
}

// ErrStalled is wrapped by the error of a wait that reached its Limit.
var ErrStalled = errors.New("the disk hangs or is too slow")

// Limit bounds the wait for a job, including the wait for the jobs before it. It has two parts, because a job
// that reads many rows takes long on a healthy disk too. The zero Limit leaves the bound to the context.
type Limit struct {
	Idle  time.Duration // without progress of any job
	Total time.Duration // with or without progress
}

// Job is work on the disk.
type Job struct {
	Limit Limit
	// Work runs to its end once it has begun, even if the caller gives up. So it must not share memory that the
	// caller uses after an error.
	Work func() error
	// Collect, if set, runs exactly if Run returns nil: after Work, and before the next job. It must not block.
	Collect func()
}

// Queue runs a limited number of jobs at a time, in the order of their arrival. It is safe for concurrent
// use. Job.Collect and Stalled are meant for a queue with one slot.
type Queue struct {
	slots    chan struct{} // has an entry for each running job
	made     time.Time
	progress atomic.Int64              // when a job last began or advanced, as a time.Duration since made
	running  atomic.Pointer[time.Time] // when the running job began; nil: none runs

	closeOnce sync.Once
	closed    chan struct{} // closed after the last job
	closeErr  error         // of the last job; written before closed is closed
}

// NewQueue returns an empty queue that runs up to slots jobs at once. It has no goroutine while it is idle.
func NewQueue(slots int) *Queue {
	return &Queue{slots: make(chan struct{}, slots), made: time.Now(), closed: make(chan struct{})}
}

// Run waits for the job's turn, runs it, and returns its error. It gives up when ctx ends or the job's limit
// is reached. A job that has not begun at that time never runs. After Close it returns fs.ErrClosed.
func (q *Queue) Run(ctx context.Context, job Job) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, stop := q.withLimit(ctx, job.Limit)
	defer stop()
	select {
	case q.slots <- struct{}{}:
	case <-q.closed:
		return fs.ErrClosed
	case <-ctx.Done():
		return reason(ctx)
	}
	q.beginJob()
	finished, err := do(ctx, job.Work, q.endJob)
	if !finished {
		return err
	}
	defer q.endJob()
	if err == nil && job.Collect != nil {
		job.Collect()
	}
	return err
}

func (q *Queue) beginJob() {
	q.NoteProgress()
	q.running.Store(new(time.Now()))
}

func (q *Queue) endJob() {
	q.running.Store(nil)
	<-q.slots
}

// NoteProgress records that the disk has answered. A long job calls it after each of its steps.
func (q *Queue) NoteProgress() {
	q.progress.Store(int64(time.Since(q.made)))
}

// Stalled returns an error that wraps ErrStalled while the running job is past a limit. It never blocks.
func (q *Queue) Stalled(limit Limit) error {
	began := q.running.Load()
	if began == nil || q.timeLeft(*began, limit) > 0 {
		return nil
	}
	return stalledSince(*began)
}

// Close runs a last job after those that are under way, and returns its error. It gives up as Run does, but
// the job still runs when its turn comes. Further calls wait for the job of the first one.
func (q *Queue) Close(ctx context.Context, limit Limit, last func() error) error {
	q.closeOnce.Do(func() {
		go func() {
			for range cap(q.slots) {
				q.slots <- struct{}{} // never given back
			}
			q.beginJob()
			q.closeErr = last()
			q.running.Store(nil)
			close(q.closed)
		}()
	})
	ctx, stop := q.withLimit(ctx, limit)
	defer stop()
	select {
	case <-q.closed:
		return q.closeErr
	case <-ctx.Done():
		return reason(ctx)
	}
}

// withLimit returns a context that also ends when a wait that begins with this call reaches its limit.
func (q *Queue) withLimit(ctx context.Context, limit Limit) (context.Context, context.CancelFunc) {
	if limit == (Limit{}) {
		return ctx, func() {}
	}
	began := time.Now()
	ctx, cancel := context.WithCancelCause(ctx)
	// Most waits end before the timer fires, and need no goroutine.
	timer := time.AfterFunc(min(limit.Idle, limit.Total), func() {
		for left := q.timeLeft(began, limit); left > 0; left = q.timeLeft(began, limit) {
			select {
			case <-time.After(left):
			case <-ctx.Done():
				return
			}
		}
		cancel(stalledSince(began))
	})
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// timeLeft returns how long a wait may go on without further progress.
func (q *Queue) timeLeft(began time.Time, limit Limit) time.Duration {
	idle := time.Since(q.made) - time.Duration(q.progress.Load())
	return min(limit.Idle-idle, limit.Total-time.Since(began))
}

// reason returns why a context has ended: ErrStalled if it reached its Limit.
func reason(ctx context.Context) error {
	if cause := context.Cause(ctx); errors.Is(cause, ErrStalled) {
		return cause
	}
	return ctx.Err()
}

func stalledSince(began time.Time) error {
	return fmt.Errorf("%w (waited %v)", ErrStalled, time.Since(began).Round(time.Second))
}
