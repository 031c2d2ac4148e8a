package disk_test

import (
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
)

func limit() disk.Limit { return disk.Limit{Idle: 4 * time.Second, Total: time.Minute} }

// TestLongJob: a job that advances is no hang, up to the total limit.
func TestLongJob(t *testing.T) {
	t.Parallel()
	for seconds, want := range map[int]error{59: nil, 61: disk.ErrStalled} {
		synctest.Test(t, func(t *testing.T) {
			q := disk.NewQueue()
			work := func() error {
				for range seconds {
					<-time.After(time.Second)
					q.NoteProgress()
				}
				return nil
			}
			collected := false
			err := q.Run(t.Context(), disk.Job{Limit: limit(), Work: work, Collect: func() { collected = true }})
			stalled := q.Stalled(limit())
			<-time.After(time.Hour)
			if !errors.Is(err, want) || !errors.Is(stalled, want) || collected != (want == nil) {
				t.Errorf("a job of %d s: %v; Stalled = %v; collected: %v", seconds, err, stalled, collected)
			}
		})
	}
}

// TestNothingPilesUp: callers that give up behind a hang leave no goroutine and no work.
func TestNothingPilesUp(t *testing.T) { //nolint:paralleltest // it counts the goroutines of the process
	synctest.Test(t, func(t *testing.T) {
		q := disk.NewQueue()
		free := make(chan struct{})
		runs := 0
		work := func() error {
			<-free
			runs++
			return nil
		}
		before := runtime.NumGoroutine()
		for range 100 {
			_ = q.Run(t.Context(), disk.Job{Limit: limit(), Work: work})
			_ = q.Close(t.Context(), limit(), work)
		}
		synctest.Wait()
		if more := runtime.NumGoroutine() - before; more > 10 {
			t.Errorf("%d more goroutines", more)
		}
		close(free)
		if err := q.Close(t.Context(), limit(), work); err != nil || runs != 2 {
			t.Errorf("%d jobs ran, %v; want the first and the last", runs, err)
		}
	})
}
