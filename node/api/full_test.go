package api_test

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/node/api"
)

func requestOf(path string) string { return "GET " + path + " HTTP/1.1\r\nHost: x\r\n\r\n" }

// occupy opens more connections than the server allows. Each sends text and reads until it is closed. The returned
// counter tracks how many are open.
func (p *pipeListener) occupy(text string) *atomic.Int32 {
	open := &atomic.Int32{}
	for range api.MaxOpen + 10 {
		conn := p.dial()
		open.Add(1)
		go func() {
			_, _ = io.WriteString(conn, text)
			_, _ = io.Copy(io.Discard, conn)
			open.Add(-1)
		}()
		synctest.Wait()
	}
	return open
}

// fetch returns a response's status and whole body.
func (p *pipeListener) fetch(t *testing.T, path string, header ...string) (status int, body string) {
	t.Helper()
	resp := p.get(t.Context(), t, path, header...)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Errorf("read %s: %v", path, err)
	}
	return resp.StatusCode, string(text)
}

func TestFullServerKeepsServingProbesAndStreams(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		text     string
		rejected []string
	}{
		"silent":  {"GET /", nil},
		"idle":    {requestOf("/healthz"), nil},
		"streams": {requestOf("/v1/stream"), []string{"/v1/stream"}},
		"queue":   {requestOf("/v1/prices"), []string{"/v1/stream", "/v1/prices", "/"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := &databaseNode{fake: newFake(t), store: database{hangs: true}}
			runVirtual(t, node, func(t *testing.T, p *pipeListener) {
				node.feed = api.NewFeed(time.Now(), node.Recorded) // its channels must belong to the synctest bubble
				stream := p.follow(t, "", "")
				defer stream.close()
				began := time.Now()
				open := p.occupy(test.text)
				expectResponsesWhenFull(t, p, test.rejected)
				if count := open.Load(); count > api.MaxOpen || count < api.MaxReserved-1 {
					t.Errorf("%d connections are open, want %d to %d", count, api.MaxReserved-1, api.MaxOpen)
				}
				if waited := time.Since(began); waited >= time.Second {
					t.Errorf("the responses took %s, want less than 1s", waited)
				}
				node.feed.Certified(node.rows[0])
				stream.expect("certificate")
			})
		})
	}
}

func expectResponsesWhenFull(t *testing.T, p *pipeListener, rejected []string) {
	t.Helper()
	for _, path := range []string{"/healthz", "/readyz", "/metrics", "/v1/prices/latest"} {
		status, body := p.fetch(t, path)
		if status != http.StatusOK {
			t.Errorf("%s: got %d %s, want 200", path, status, body)
		}
	}
	for _, path := range rejected {
		status, body := p.fetch(t, path)
		if status != http.StatusServiceUnavailable {
			t.Errorf("%s: got %d %s, want 503", path, status, body)
		}
	}
	if len(rejected) == 0 {
		return
	}
	status, body := p.fetch(t, "/v1/stream", "Accept", "text/event-stream")
	if status != http.StatusOK || !strings.HasSuffix(body, "\nretry: 2000\n") {
		t.Errorf("EventSource: got %d %q, want 200 with a retry hint", status, body)
	}
}

func TestStalledReadersDelayProbeOnlyBriefly(t *testing.T) {
	t.Parallel()
	runVirtual(t, &checker{}, func(t *testing.T, p *pipeListener) {
		began := time.Now()
		for range api.MaxOpen {
			_, _ = io.WriteString(p.dial(), requestOf("/healthz"))
		}
		status, _ := p.fetch(t, "/healthz")
		if waited := time.Since(began); status != http.StatusOK || waited != 2*time.Second {
			t.Errorf("got %d after %s, want 200 after 2s", status, waited)
		}
	})
}

// A reservation ends with its response. A crowded server keeps no further connections alive.
func TestReservationIsReleasedAfterResponse(t *testing.T) {
	t.Parallel()
	runVirtual(t, &checker{}, func(t *testing.T, p *pipeListener) {
		open := p.occupy(requestOf("/")).Load()
		status, _ := p.fetch(t, "/")
		if status != http.StatusOK || open != api.MaxReserved {
			t.Errorf("got %d with %d connections open, want 200 with %d", status, open, api.MaxReserved)
		}
	})
}
