package disk_test

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
)

func limit() disk.Limit { return disk.Limit{Idle: 4 * time.Second, Total: time.Minute} }

// A job that keeps making progress doesn't count as stalled until it reaches the total limit.
func TestProgressingJobRunsUntilTotalLimit(t *testing.T) {
	t.Parallel()
	for seconds, want := range map[int]error{59: nil, 61: disk.ErrStalled} {
		synctest.Test(t, func(t *testing.T) {
			q := disk.NewQueue(1)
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
				t.Errorf("%d s job: Run = %v, Stalled = %v, collected = %t; want error %v from both, and collected only without one",
					seconds, err, stalled, collected, want)
			}
		})
	}
}

// Callers that give up behind a hung job leave neither goroutines nor queued work behind.
func TestAbandonedCallsDoNotPileUp(t *testing.T) { //nolint:paralleltest // it counts the goroutines of the process
	synctest.Test(t, func(t *testing.T) {
		q := disk.NewQueue(1)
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
			t.Errorf("%d goroutines were added, want at most 10", more)
		}
		close(free)
		if err := q.Close(t.Context(), limit(), work); err != nil || runs != 2 {
			t.Errorf("%d jobs ran, %v; want the first and the last", runs, err)
		}
	})
}

func TestDoCleansUpOnlyAfterAbandonedWork(t *testing.T) {
	t.Parallel()
	for took, want := range map[time.Duration]error{time.Second: nil, time.Hour: context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			abandoned := make(chan time.Duration, 1)
			err := disk.Do(ctx, func() error {
				<-time.After(took)
				return nil
			}, func() { abandoned <- time.Since(began) })
			if !errors.Is(err, want) || time.Since(began) != min(took, time.Minute) {
				t.Errorf("work of %v: Do = %v after %v, want %v after %v",
					took, err, time.Since(began), want, min(took, time.Minute))
			}
			select {
			case after := <-abandoned:
				if want == nil || after != took {
					t.Errorf("work of %v: cleanup ran after %v, want it only when abandoned work ends", took, after)
				}
			case <-time.After(2 * time.Hour):
				if want != nil {
					t.Errorf("work of %v was abandoned but never cleaned up", took)
				}
			}
		})
	}
}

// In a queue with several slots, the closing job runs after all others have finished.
func TestCloseWaitsForAllSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := disk.NewQueue(3)
		began := time.Now()
		for _, took := range []time.Duration{time.Minute, time.Hour} {
			job := disk.Job{Work: func() error {
				<-time.After(took)
				return nil
			}}
			go func() { _ = q.Run(t.Context(), job) }()
		}
		synctest.Wait()
		err := q.Close(t.Context(), disk.Limit{}, func() error { return nil })
		if err != nil || time.Since(began) != time.Hour {
			t.Errorf("Close = %v after %v, want nil after the longest job", err, time.Since(began))
		}
	})
}
