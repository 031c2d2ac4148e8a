package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/gossip-price/gossip-price/node/api/internal/conns"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// Connection limits. No route accepts a request body.
const (
	readTimeout     = 5 * time.Second  // for the client to send its request
	writeTimeout    = 10 * time.Second // for the client to read the response
	idleTimeout     = time.Minute      // between requests on a keep-alive connection
	shutdownTimeout = time.Second      // for in-flight responses during shutdown
	maxHeader       = 16 << 10         // bytes

	// Each connection needs a file descriptor.
	maxReserved      = 2 * maxStreams // for streams, pages and queued requests
	spareConnections = 512            // for requests that never block, such as health probes
)

// Options configures a Server. Addr and Log are required.
type Options struct {
	Addr    string // HOST:PORT; an empty HOST means all interfaces
	Version string // program version
	Log     *slog.Logger
	Origins []string // allowed CORS origins (GP_APIORIGINS); "*" allows all

	// MetricsAddr is an optional second HOST:PORT that serves only /metrics.
	MetricsAddr string
}

// Server serves the HTTP API for the lifetime of the process, including before the node has started. It is
// safe for concurrent use: the attached node is the only field that changes.
type Server struct {
	options  Options
	listener net.Listener
	registry *prometheus.Registry
	faults   *faultlog.Log
	queues   *queues
	streams  *streams
	pending  *semaphore.Weighted     // bytes of large responses in flight, up to maxPending
	exports  *semaphore.Weighted     // CSV exports in flight, up to maxExports
	attached atomic.Pointer[Checker] // nil until Attach

	metricsListener net.Listener // nil without Options.MetricsAddr
}

// Listen binds the configured addresses. Until Attach is called, the server reports that the node is
// starting.
func Listen(ctx context.Context, o Options) (*Server, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", o.Addr)
	if err != nil {
		return nil, fmt.Errorf("listen for HTTP: %w", err)
	}
	var metricsListener net.Listener
	if o.MetricsAddr != "" {
		if metricsListener, err = new(net.ListenConfig).Listen(ctx, "tcp", o.MetricsAddr); err != nil {
			return nil, errors.Join(fmt.Errorf("listen on GP_METRICSADDR: %w", err), listener.Close())
		}
	}
	registry := newRegistry(o.Version)
	return &Server{
		options:  o,
		listener: listener,
		registry: registry,
		faults:   faultlog.New(o.Log),
		queues:   newQueues(),
		streams:  newStreams(registry),
		pending:  semaphore.NewWeighted(maxPending),
		exports:  semaphore.NewWeighted(maxExports),

		metricsListener: metricsListener,
	}, nil
}

// newRegistry returns a registry with build, Go runtime and process metrics.
func newRegistry(version string) *prometheus.Registry {
	buildInfo := prometheus.NewGauge(prometheus.GaugeOpts{
		Name:        "gossip_price_build_info",
		Help:        "Always 1, with the program version as a label.",
		ConstLabels: prometheus.Labels{"version": version},
	})
	buildInfo.Set(1)
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		buildInfo,
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return registry
}

// Attach sets the node that serves subsequent requests: a Node, or just a Checker for a bootstrap node or
// relay.
func (s *Server) Attach(n Checker) { s.attached.Store(&n) }

func (s *Server) node() Checker {
	if n := s.attached.Load(); n != nil {
		return *n
	}
	return starting{}
}

// nodeAs returns the attached node as an N, or an error for the client if the node does not implement N.
func nodeAs[N Checker](attached Checker) (N, error) {
	node, ok := attached.(N)
	_, isStarting := attached.(starting)
	switch {
	case ok:
		return node, nil
	case isStarting:
		return node, errStarting
	}
	return node, problemf(http.StatusNotFound, "this kind of process does not serve that path; use a gossip node")
}

// Metrics returns the registry exposed at /metrics.
func (s *Server) Metrics() prometheus.Registerer { return s.registry }

// Addr returns the address that the server listens on, HOST:PORT.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Run serves requests until ctx is canceled, and then returns nil. It must be called only once.
func (s *Server) Run(ctx context.Context) error {
	servers, ctx := errgroup.WithContext(ctx)
	servers.Go(func() error { return s.serveAPI(ctx) })
	if s.metricsListener != nil {
		servers.Go(func() error { return s.serveMetrics(ctx) })
	}
	return servers.Wait()
}

func (s *Server) serveAPI(ctx context.Context) error {
	unregister := context.AfterFunc(ctx, s.streams.endAll)
	defer unregister()
	return serve(ctx, s.listener, s.limitedServer(ctx, s.newHandler(), maxReserved, spareConnections))
}

// limitedServer returns a server with the limits of conns.Limit. It logs its requests, and errors such as accept
// failures.
func (s *Server) limitedServer(ctx context.Context, handler http.Handler, reserved, spare int) *http.Server {
	server := newHTTPServer(logRequests(s.options.Log, handler))
	server.ErrorLog = slog.NewLogLogger(s.options.Log.Handler(), slog.LevelWarn)
	conns.Limit(ctx, server, reserved, spare)
	return server
}

// Serve serves handler on listener with this package's timeouts until ctx is canceled, and then returns nil.
// It always closes the listener and all connections before returning.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	return serve(ctx, listener, newHTTPServer(handler))
}

func newHTTPServer(handler http.Handler) *http.Server {
	return &http.Server{
		Handler:        handler,
		ReadTimeout:    readTimeout,
		WriteTimeout:   writeTimeout,
		IdleTimeout:    idleTimeout,
		MaxHeaderBytes: maxHeader,
	}
}

func serve(ctx context.Context, listener net.Listener, server *http.Server) error {
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	select {
	case err := <-served:
		_ = server.Close() // otherwise open connections and streams would outlive the server
		return fmt.Errorf("serve HTTP: %w", err)
	case <-ctx.Done():
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if err := server.Shutdown(stopping); err != nil {
		_ = server.Close() // the grace period has expired
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP: %w", err)
	}
	return nil
}

// maxScrapers limits keep-alive connections to the metrics address. Up to maxScrapers additional connections
// are accepted, but each is closed after one response.
const maxScrapers = 64

// MetricsAddr returns the HOST:PORT of the metrics-only listener, or "" if there is none.
func (s *Server) MetricsAddr() string {
	if s.metricsListener == nil {
		return ""
	}
	return s.metricsListener.Addr().String()
}

func (s *Server) serveMetrics(ctx context.Context) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", s.routeHandler(route{endpoint: s.metricsEndpoint()}))
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		sendProblem(w, problemf(http.StatusNotFound, "this address (GP_METRICSADDR) serves only /metrics; "+
			"use the node's GP_APIADDR, or run the command on the node's host without --url"))
	})
	return serve(ctx, s.metricsListener, s.limitedServer(ctx, mux, maxScrapers, maxScrapers))
}
