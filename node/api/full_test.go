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

// occupy opens more connections than the server has room for. Each sends a text and reads all that comes.
// occupy returns how many of them are open.
func (p *pipes) occupy(text string) *atomic.Int32 {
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

// fetch returns a whole answer.
func (p *pipes) fetch(t *testing.T, path string, header ...string) (status int, body string) {
	t.Helper()
	resp := p.get(t.Context(), t, path, header...)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Errorf("%s: %v", path, err)
	}
	return resp.StatusCode, string(text)
}

// Whatever fills the server, it answers probes, and keeps the streams that it has.
func TestFullServer(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		text    string
		refused []string
	}{
		"silent":  {"GET /", nil},
		"idle":    {requestOf("/healthz"), nil},
		"streams": {requestOf("/v1/stream"), []string{"/v1/stream"}},
		"queue":   {requestOf("/v1/prices"), []string{"/v1/stream", "/v1/prices", "/"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := &databaseNode{fake: newFake(t), store: database{hangs: true}}
			virtual(t, node, func(t *testing.T, p *pipes) {
				node.feed = api.NewFeed(time.Now(), node.Recorded) // a channel of the bubble
				stream := p.follow(t, "", "")
				defer stream.close()
				began := time.Now()
				open := p.occupy(test.text)
				expectFullAnswers(t, p, test.refused)
				if count := open.Load(); count > api.MaxOpen || count < api.MaxReserved-1 {
					t.Errorf("%d connections are open", count)
				}
				if waited := time.Since(began); waited >= time.Second {
					t.Errorf("the answers took %s", waited)
				}
				node.feed.Certified(node.rows[0])
				stream.expect("certificate")
			})
		})
	}
}

func expectFullAnswers(t *testing.T, p *pipes, refused []string) {
	t.Helper()
	for _, path := range []string{"/healthz", "/readyz", "/metrics", "/v1/prices/latest"} {
		status, body := p.fetch(t, path)
		if status != http.StatusOK {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
	for _, path := range refused {
		status, body := p.fetch(t, path)
		if status != http.StatusServiceUnavailable {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
	if len(refused) == 0 {
		return
	}
	status, body := p.fetch(t, "/v1/stream", "Accept", "text/event-stream")
	if status != http.StatusOK || !strings.HasSuffix(body, "\nretry: 2000\n") {
		t.Errorf("an EventSource: %d %q", status, body)
	}
}

// Readers that don't take their answers delay a probe only briefly.
func TestFullOfStalledReaders(t *testing.T) {
	t.Parallel()
	virtual(t, &checker{}, func(t *testing.T, p *pipes) {
		began := time.Now()
		for range api.MaxOpen {
			_, _ = io.WriteString(p.dial(), requestOf("/healthz"))
		}
		status, _ := p.fetch(t, "/healthz")
		if waited := time.Since(began); status != http.StatusOK || waited != 2*time.Second {
			t.Errorf("%d after %s", status, waited)
		}
	})
}

// A reservation ends with its answer. A crowded server keeps no further connection alive.
func TestReservationsEnd(t *testing.T) {
	t.Parallel()
	virtual(t, &checker{}, func(t *testing.T, p *pipes) {
		open := p.occupy(requestOf("/")).Load()
		status, _ := p.fetch(t, "/")
		if status != http.StatusOK || open != api.MaxReserved {
			t.Errorf("%d beside %d connections", status, open)
		}
	})
}
