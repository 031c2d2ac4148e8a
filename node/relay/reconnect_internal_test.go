package relay

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/skip"
)

// The address may be a load balancer with other nodes behind it. The first stream lasts, and the second ends at once.
func TestFollowReconnectsAtOnceOnlyAfterALastingStream(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	var count atomic.Int32
	ended := make(chan time.Time, 3)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, "id: 1-0\n\n")
		_ = http.NewResponseController(w).Flush()
		if count.Add(1) == 1 {
			global.Wait(r.Context(), reconnectAfter)
		}
		select {
		case ended <- time.Now():
		default:
		}
	}))
	defer server.Close()
	r := newOffline(Options{Log: slog.New(slog.DiscardHandler), Metrics: prometheus.NewRegistry()})
	var follower sync.WaitGroup
	defer follower.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	follower.Go(func() { r.follow(ctx, api.NewClient(server.URL)) })

	first, second, third := <-ended, <-ended, <-ended
	if waited := second.Sub(first); waited > reconnectAfter/2 {
		t.Errorf("waited %s after a lasting stream, want no delay", waited)
	}
	if waited := third.Sub(second); waited < reconnectAfter/2 {
		t.Errorf("waited %s after a stream that ended at once, want about %s", waited, reconnectAfter)
	}
}
