package monitor

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/node/health"
)

// The free space probe reports a disk that hangs, and doesn't pile up calls.
func TestDiskProbeReportsHangWithoutBlocking(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		results := make(chan health.Machine)
		defer close(results)
		var calls atomic.Int32
		probe := &diskProbe{inspect: func() health.Machine {
			calls.Add(1)
			return <-results
		}}
		probe.last.Store(new(health.Machine))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		probe.start(ctx)
		<-time.After(time.Hour)
		if probe.lastResult().FreeErr == nil || calls.Load() != 1 {
			t.Errorf("got %+v after %d calls, want an error after 1 call", probe.lastResult(), calls.Load())
		}
		results <- health.Machine{Free: 7}
		<-time.After(health.Period + time.Second) // the next call hangs too
		if got := probe.lastResult(); got.Free != 7 || got.FreeErr != nil {
			t.Errorf("got %+v after the disk responded, want Free = 7 and no error", got)
		}
	})
}
