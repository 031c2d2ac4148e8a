// Package disk adds timeouts to disk I/O. It may use only the standard library.
//
// A system call on a hung disk can't be interrupted, so the work runs in its own goroutine and the caller
// stops waiting for it. A Queue also limits the number of concurrent jobs, so that goroutines don't pile up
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

// Do runs work in a new goroutine and returns its error, or gives up when ctx is canceled. work runs to
// completion either way, so it must not share memory that the caller uses after an error.
//
// If Do gives up and abandoned is not nil, abandoned runs after work finishes, to release any resources that
// the caller never received.
func Do(ctx context.Context, work func() error, abandoned func()) error {
	_, err := do(ctx, work, abandoned)
	return err
}

// do is like Do but also reports whether err came from work.
func do(ctx context.Context, work func() error, abandoned func()) (finished bool, err error) {
	// The channel is unbuffered so that both sides agree on whether the result was delivered, and therefore on
	// who cleans up.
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
		return false, contextError(ctx)
	}
}

// ErrStalled is wrapped by the error that is returned when a wait exceeds its Limit.
var ErrStalled = errors.New("disk I/O is stalled or too slow")

// Limit is the timeout for a job, including its time in the queue. It has two parts because a job that reads
// many rows is slow even on a healthy disk. With the zero Limit, only the context ends the wait.
type Limit struct {
	Idle  time.Duration // maximum time without progress by any job
	Total time.Duration // maximum time overall
}

// Job is a unit of disk I/O.
type Job struct {
	Limit Limit
	// Work runs to completion once it has started, even if the caller gives up. It must not share memory that
	// the caller uses after an error.
	Work func() error
	// Collect, if set, runs after Work and before the next job, if and only if Run returns nil. It must not
	// block.
	Collect func()
}

// Queue runs a limited number of jobs at a time, in FIFO order. It is safe for concurrent use. Job.Collect
// and Stalled are intended for queues with one slot.
type Queue struct {
	slots    chan struct{} // semaphore with one element per running job
	created  time.Time
	progress atomic.Int64              // when a job last started or made progress, as a time.Duration since created
	running  atomic.Pointer[time.Time] // when the running job started; nil if idle

	closeOnce sync.Once
	closed    chan struct{} // closed after the last job
	closeErr  error         // the last job's error; set before closed is closed
}

// NewQueue returns a queue that runs up to slots jobs concurrently. An idle queue has no goroutines.
func NewQueue(slots int) *Queue {
	return &Queue{slots: make(chan struct{}, slots), created: time.Now(), closed: make(chan struct{})}
}

// Run waits for a free slot, runs the job and returns its error. It gives up when ctx is canceled or the
// job's limit is exceeded. A job that hasn't started by then never runs. After Close, Run returns
// fs.ErrClosed.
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
		return contextError(ctx)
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

// NoteProgress resets the idle timeout. A long job calls it after each step.
func (q *Queue) NoteProgress() {
	q.progress.Store(int64(time.Since(q.created)))
}

// Stalled returns an error that wraps ErrStalled if the running job has exceeded limit. It never blocks.
func (q *Queue) Stalled(limit Limit) error {
	began := q.running.Load()
	if began == nil || q.timeLeft(*began, limit) > 0 {
		return nil
	}
	return stalledSince(*began)
}

// Close runs last after the jobs in progress, and returns its error. It gives up like Run, but last still
// runs eventually. Subsequent calls wait for the first call's job.
func (q *Queue) Close(ctx context.Context, limit Limit, last func() error) error {
	q.closeOnce.Do(func() {
		go func() {
			for range cap(q.slots) {
				q.slots <- struct{}{} // never released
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
		return contextError(ctx)
	}
}

// withLimit returns a context that is also canceled when limit, measured from now, is exceeded.
func (q *Queue) withLimit(ctx context.Context, limit Limit) (context.Context, context.CancelFunc) {
	if limit == (Limit{}) {
		return ctx, func() {}
	}
	began := time.Now()
	ctx, cancel := context.WithCancelCause(ctx)
	// Most waits end before the timer fires, so they never start a goroutine.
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

// timeLeft returns how much longer a wait may last if there is no further progress.
func (q *Queue) timeLeft(began time.Time, limit Limit) time.Duration {
	idle := time.Since(q.created) - time.Duration(q.progress.Load())
	return min(limit.Idle-idle, limit.Total-time.Since(began))
}

// contextError returns the error of a finished context, which wraps ErrStalled if its Limit was exceeded.
func contextError(ctx context.Context) error {
	if cause := context.Cause(ctx); errors.Is(cause, ErrStalled) {
		return cause
	}
	return ctx.Err()
}

func stalledSince(began time.Time) error {
	return fmt.Errorf("%w (waited %v)", ErrStalled, time.Since(began).Round(time.Second))
}
