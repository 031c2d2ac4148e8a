package api_test

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/node/api"
)

// runServer runs a server with a node on real sockets, until stop is called.
func runServer(t *testing.T, o api.Options) (s *api.Server, stop func()) {
	t.Helper()
	s, err := api.Listen(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	s.Attach(newFake(t))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	return s, func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run = %v, want nil", err)
		}
	}
}

// fetch returns a response's status and only its first bytes, so that it also works for a stream.
func fetch(t *testing.T, addr, path string) (status int, head string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, int64(len("# HELP"))))
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(body)
}

func TestMetricsAddrServesNothingElse(t *testing.T) {
	t.Parallel()
	o := options()
	o.MetricsAddr = "127.0.0.1:0"
	s, stop := runServer(t, o)
	defer stop()
	for _, addr := range []string{s.MetricsAddr(), s.Addr()} {
		if status, head := fetch(t, addr, "/metrics"); status != http.StatusOK || head != "# HELP" {
			t.Errorf("/metrics at %s: got %d %s, want 200 with metrics", addr, status, head)
		}
	}
	for _, path := range append(s.Paths(), "/", "/api", "/assets/style.css") {
		if status, _ := fetch(t, s.MetricsAddr(), path); status != http.StatusNotFound && path != "/metrics" {
			t.Errorf("%s on the metrics address: got %d, want 404", path, status)
		}
	}
	o.MetricsAddr = s.MetricsAddr()
	if _, err := api.Listen(t.Context(), o); err == nil || !strings.Contains(err.Error(), "GP_METRICSADDR") {
		t.Errorf("port in use: error = %v, want it to name GP_METRICSADDR", err)
	}
}

func TestRequestsAreLoggedAtDebugLevel(t *testing.T) {
	t.Parallel()
	for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo} {
		lines := make(lineWriter, 8)
		o := options()
		o.Log = slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: level}))
		s, stop := runServer(t, o)
		for path, want := range map[string]string{
			"/healthz":            "method=GET path=/healthz status=200 from=127.0.0.1:",
			"/none?token=hunter2": "path=/none status=404",
			"/v1/stream":          "path=/v1/stream status=200",
		} {
			fetch(t, s.Addr(), path)
			if level != slog.LevelDebug {
				continue
			}
			if line := <-lines; !strings.Contains(line, want) || strings.Contains(line, "hunter2") {
				t.Errorf("%s: logged %s, want %s and no query string", path, line, want)
			}
		}
		stop()
		if len(lines) > 0 {
			t.Errorf("at level %s: logged %s, want nothing more", level, <-lines)
		}
	}
}

// lineWriter sends each log line to the channel.
type lineWriter chan string

func (w lineWriter) Write(line []byte) (int, error) {
	w <- string(line)
	return len(line), nil
}
