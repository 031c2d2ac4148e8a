package api_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/status/history"
)

const secret = "user=oracle"

// brokenNode returns err from everything that can fail, including metrics collection.
type brokenNode struct {
	*fake
	err error
}

func (n brokenNode) Page() http.Handler { panic(n.err) }

func (n brokenNode) PriceAt(context.Context, price.Pair, time.Time) (consensus.Row, error) {
	return consensus.Row{}, n.err
}

func (n brokenNode) StoredPrices(context.Context, store.Query) (store.Page, error) {
	return store.Page{}, n.err
}

func (n brokenNode) Price(context.Context, signing.Digest) (consensus.Row, bool, error) {
	return consensus.Row{}, false, n.err
}

func (n brokenNode) Rounds(context.Context, history.Query) ([]history.Round, error) {
	return nil, n.err
}

func (n brokenNode) Describe(chan<- *prometheus.Desc) {}

func (n brokenNode) Collect(metrics chan<- prometheus.Metric) {
	metrics <- prometheus.NewInvalidMetric(prometheus.NewDesc("broken", "", nil, nil), n.err)
}

// serveBroken serves a node whose errors contain the secret and wrap kind. It also returns the log.
func serveBroken(t *testing.T, kind error) (*api.Server, requester, *strings.Builder) {
	t.Helper()
	log := &strings.Builder{}
	o := options()
	o.Log = slog.New(slog.NewTextHandler(log, nil))
	node := brokenNode{newFake(t), errors.Join(errors.New(secret), kind)}
	s, get := serveWith(t, node, o)
	s.Metrics().MustRegister(node)
	return s, get, log
}

func pathsThatNeedNode() []string {
	id := strings.Repeat("ab", 32)
	return []string{
		"/", "/v1/prices", "/v1/prices/latest?at=now", "/v1/prices/" + id, "/v1/rounds", "/v1/rounds/0",
	}
}

func asksToRetry(w *httptest.ResponseRecorder) bool {
	return w.Code == http.StatusServiceUnavailable && w.Header().Get("Retry-After") == "1"
}

func TestInternalErrorsAreLoggedButNotExposed(t *testing.T) {
	t.Parallel()
	for _, kind := range []error{io.EOF, context.DeadlineExceeded, global.ErrMalformed} {
		_, get, log := serveBroken(t, kind)
		for _, target := range append(pathsThatNeedNode(), "/metrics") {
			log.Reset()
			got := get(target)
			if !asksToRetry(got) || strings.Contains(got.Body.String(), secret) {
				t.Errorf("%s, %v: got %d %v %s, want 503 with Retry-After and without the secret",
					target, kind, got.Code, got.Header(), got.Body)
			}
			if !strings.Contains(log.String(), secret) {
				t.Errorf("%s, %v: log = %q, want the internal error", target, kind, log)
			}
		}
	}
}

// Clients can't flood the log by varying the path, sending invalid requests or disconnecting.
func TestFaultLogIsBounded(t *testing.T) {
	t.Parallel()
	s, get, log := serveBroken(t, io.EOF)
	synctest.Test(t, func(t *testing.T) {
		gone, leave := context.WithCancel(t.Context())
		leave()
		left := httptest.NewRequestWithContext(gone, http.MethodGet, "/v1/prices", http.NoBody)
		s.Handler().ServeHTTP(httptest.NewRecorder(), left)
		get("/v1/prices?limit=x")
		for range 61 {
			get("/v1/rounds/" + time.Now().Format(time.RFC3339))
			<-time.After(time.Second)
		}
	})
	if strings.Count(log.String(), "\n") != 2 || !strings.HasSuffix(log.String(), "requests=60\n") {
		t.Errorf("want two lines, the last with requests=60, got the log:\n%s", log)
	}
}

func TestStartingServerAsksClientsToRetry(t *testing.T) {
	t.Parallel()
	_, get := serve(t, nil, "*")
	for _, target := range append(pathsThatNeedNode(), "/readyz", "/v1/stream", "/assets/style.css") {
		got := get(target, "Origin", "https://a.example")
		if !asksToRetry(got) || got.Header().Get("Access-Control-Expose-Headers") != "Retry-After" {
			t.Errorf("%s: got %d %v, want 503 with Retry-After exposed to CORS", target, got.Code, got.Header())
		}
	}
	for target, want := range map[string]int{"/healthz": 200, "/metrics": 200, "/v1/network": 404} {
		if got := get(target); got.Code != want {
			t.Errorf("%s: %d, want %d", target, got.Code, want)
		}
	}
}

func TestEventSourceRetriesOnlyTemporaryErrors(t *testing.T) {
	t.Parallel()
	const media = "text/event-stream"
	s, get := serve(t, nil, "*")
	got := get("/v1/stream", "Accept", media, "Origin", "https://a.example")
	readable := got.Header().Get("Content-Type") == media &&
		got.Header().Get("Access-Control-Allow-Origin") == "*"
	if got.Code != http.StatusOK || !readable || got.Body.String() != ": the node is starting\nretry: 2000\n" {
		t.Errorf("got %d %v %q, want 200 and a cross-origin event stream with a retry hint",
			got.Code, got.Header(), got.Body)
	}
	for target, want := range map[string]int{"/v1/stream?pair=x": 400, "/v1/prices": 503} {
		if got := get(target, "Accept", media); got.Code != want {
			t.Errorf("%s: %d, want %d", target, got.Code, want)
		}
	}
	s.Attach(&checker{})
	if got := get("/v1/stream", "Accept", media); got.Code != http.StatusNotFound {
		t.Errorf("bootstrap node: got %d, want 404", got.Code)
	}
}

// A quiet stream ends cleanly when the server stops, however long ago its last write was.
func TestQuietStreamEndsCleanlyAtShutdown(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	runVirtual(t, node, func(t *testing.T, p *pipeListener) {
		node.feed = api.NewFeed(time.Now(), node.Recorded) // its channels must belong to the synctest bubble
		stream := p.follow(t, "", "")
		go func() {
			defer stream.close()
			_, err := io.ReadAll(stream.lines)
			if err != nil {
				t.Errorf("reading the stream: %v, want a clean end", err)
			}
		}()
		<-time.After(api.Idle - time.Second)
	})
}

func TestPreflightAllowsHeadersOnlyForAllowedOrigin(t *testing.T) {
	t.Parallel()
	const requested = "authorization,last-event-id,sentry-trace"
	s, get := serve(t, nil, "https://a.example")
	for _, path := range append(s.Paths(), "/") {
		for origin, want := range map[string]string{"a": requested, "b": ""} {
			got := get("OPTIONS "+path, "Origin", "https://"+origin+".example",
				"Access-Control-Request-Method", "GET", "Access-Control-Request-Headers", requested)
			if allowed := got.Header().Get("Access-Control-Allow-Headers"); allowed != want {
				t.Errorf("%s from origin %s: allowed headers = %q, want %q", path, origin, allowed, want)
			}
		}
	}
}
