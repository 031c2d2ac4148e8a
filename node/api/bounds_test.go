package api_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
)

// pipeListener is an in-memory listener. Its connections are net.Pipes, whose deadlines follow virtual time.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	close  sync.Once
}

func (p *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipeListener) Close() error {
	p.close.Do(func() { close(p.closed) })
	return nil
}

func (p *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (p *pipeListener) dial() net.Conn {
	client, server := net.Pipe()
	p.conns <- server
	return client
}

// get sends a request over a new connection, which is closed when ctx ends.
func (p *pipeListener) get(ctx context.Context, t *testing.T, path string, header ...string) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://x"+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	conn := p.dial()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	if err := r.Write(conn); err != nil {
		t.Fatal(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), r)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

// runVirtual runs f against a server in virtual time, and returns how long the server took to stop.
func runVirtual(t *testing.T, node api.Checker, f func(t *testing.T, p *pipeListener)) (stopped time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s, err := api.Listen(t.Context(), options())
		if err != nil {
			t.Fatal(err)
		}
		p := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
		s.Over(p)
		s.Attach(node)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- s.Run(ctx) }()
		f(t, p)
		began := time.Now()
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run = %v, want nil", err)
		}
		stopped = time.Since(began)
		<-time.After(2 * time.Hour) // let work in progress finish
	})
	return stopped
}

func TestSlowAndIdleClientsAreDisconnected(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{
		"":                                     api.ReadTimeout,
		"GET /heal":                            api.ReadTimeout,
		"GET /healthz HTTP/1.1\r\nHost: x\r\n": api.ReadTimeout,
		"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n":                      api.IdleTimeout,
		"GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n": 0,
		"GET / HTTP/1.1\r\nX: " + strings.Repeat("x", 2*api.MaxHeader):  0,
	} {
		runVirtual(t, &checker{}, func(t *testing.T, p *pipeListener) {
			conn := p.dial()
			began := time.Now()
			go func() { _, _ = io.WriteString(conn, text) }()
			_, _ = io.Copy(io.Discard, conn) // until the server closes it
			if took := time.Since(began); took < want || took > want+time.Second {
				t.Errorf("%.60q: cut off after %s, want %s", text, took, want)
			}
			_ = conn.Close()
		})
	}
}

// Requests beyond the limit wait in a queue for a while, and then get a 503 with Retry-After.
func TestHeavyRequestsHaveLimitedConcurrency(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	var mu sync.Mutex
	running, most := 0, 0
	node.work = func(ctx context.Context) error {
		mu.Lock()
		running++
		most = max(most, running)
		mu.Unlock()
		<-time.After(3 * time.Second)
		mu.Lock()
		running--
		mu.Unlock()
		return ctx.Err()
	}
	runVirtual(t, node, func(t *testing.T, p *pipeListener) {
		var all sync.WaitGroup
		statuses := make(chan string, 12)
		for range cap(statuses) {
			all.Go(func() {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				resp := p.get(ctx, t, "/v1/rounds")
				statuses <- fmt.Sprintf("%d%s", resp.StatusCode, resp.Header.Get("Retry-After"))
				_ = resp.Body.Close()
			})
		}
		all.Wait()
		close(statuses)
		counts := map[string]int{}
		for a := range statuses {
			counts[a]++
		}
		if most != 4 || counts["200"] != 4 || counts["5031"] != 8 { // the second batch of four times out
			t.Errorf("got %d at once and responses %v, want 4 at once, 4 with status 200 and 8 with 503 and Retry-After 1",
				most, counts)
		}
	})
}

func TestShutdownWaitsForRequestsUpToTimeout(t *testing.T) {
	t.Parallel()
	for delay, want := range map[time.Duration]time.Duration{
		api.ShutdownTime / 2: api.ShutdownTime / 2, time.Hour: api.ShutdownTime,
	} {
		node := newFake(t)
		node.work = func(context.Context) error {
			<-time.After(delay)
			return errors.New("late")
		}
		took := runVirtual(t, node, func(_ *testing.T, p *pipeListener) {
			conn := p.dial()
			go func() {
				_, _ = io.WriteString(conn, "GET /v1/rounds HTTP/1.1\r\nHost: x\r\n\r\n")
				_, _ = io.Copy(io.Discard, conn)
				_ = conn.Close()
			}()
			synctest.Wait()
		})
		if took < want || took > want+time.Second {
			t.Errorf("stopped after %s, want %s", took, want)
		}
	}
}

// The write timeout starts when the response begins. Large unread responses share one memory limit.
func TestSlowReadersAreLimitedInTimeAndMemory(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	node.work = func(context.Context) error { <-time.After(4 * time.Second); return nil }
	node.failing = []health.Check{{Detail: strings.Repeat("x", api.MaxPending/3)}}
	runVirtual(t, node, func(t *testing.T, p *pipeListener) {
		conn := p.dial()
		_, _ = io.WriteString(conn, "GET /v1/rounds HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
		<-time.After(13 * time.Second)
		if got, err := io.ReadAll(conn); err != nil || !strings.HasSuffix(string(got), "{\"rounds\":[]}\n") {
			t.Errorf("9 s into the 10 s write timeout: read %q, %v; want the whole response", got, err)
		}
		began := time.Now()
		for i, want := range []int{200, 200, 503} {
			resp := p.get(t.Context(), t, "/v1/checks") //nolint:bodyclose // the test leaves it unread
			if resp.StatusCode != want {
				t.Errorf("large response %d: %s, want %d", i, resp.Status, want)
			}
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the request over the limit waited %s while holding memory, want an immediate rejection", waited)
		}
		resp := p.get(t.Context(), t, "/healthz")
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Errorf("small response beside large ones: got %s, want 200", resp.Status)
		}
	})
}
