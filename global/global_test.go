package global_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

func TestWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if !global.Wait(t.Context(), time.Minute) || time.Since(began) != time.Minute {
			t.Errorf("waited %v, want a minute", time.Since(began))
		}
		began = time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if global.Wait(ctx, time.Minute) || time.Since(began) != time.Second {
			t.Errorf("waited %v with a context of one second", time.Since(began))
		}
	})
}

func TestTopic(t *testing.T) {
	t.Parallel()
	if topic := global.Topic("main-1", "reports"); topic != "/gossip-price/2/main-1/reports" {
		t.Errorf("Topic = %s", topic)
	}
}

func TestUntilTick(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // the clock starts at midnight
		if got := global.UntilTick(3 * time.Second); got != 3*time.Second {
			t.Errorf("%v at a tick, want the whole period", got)
		}
		<-time.After(7 * time.Second)
		if got := global.UntilTick(3 * time.Second); got != 2*time.Second {
			t.Errorf("%v a second after a tick, want 2s", got)
		}
	})
}
