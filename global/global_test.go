package global_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

func TestWaitEndsAtTheDurationOrOnCancel(t *testing.T) {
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
			t.Errorf("waited %v, want false when the context ends after 1s", time.Since(began))
		}
	})
}

func TestTopicIncludesVersionAndNetwork(t *testing.T) {
	t.Parallel()
	if topic := global.Topic("main-1", "reports"); topic != "/gossip-price/2/main-1/reports" {
		t.Errorf("Topic = %s, want /gossip-price/2/main-1/reports", topic)
	}
}

func TestUntilTickReturnsTheTimeToTheNextTick(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // the clock starts at midnight
		if got := global.UntilTick(3 * time.Second); got != 3*time.Second {
			t.Errorf("UntilTick at a tick = %v, want the whole period of 3s", got)
		}
		<-time.After(7 * time.Second)
		if got := global.UntilTick(3 * time.Second); got != 2*time.Second {
			t.Errorf("UntilTick a second after a tick = %v, want 2s", got)
		}
	})
}
