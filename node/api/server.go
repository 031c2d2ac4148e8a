package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/gossip-price/gossip-price/node/api/internal/conns"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// Bounds of connections. No route takes a body.
const (
	readTimeout     = 5 * time.Second  // for sending a request
	writeTimeout    = 10 * time.Second // for reading an answer
	idleTimeout     = time.Minute      // between two requests
	shutdownTimeout = time.Second      // for the answers that are under way when the server stops
	maxHeader       = 16 << 10         // bytes

	// Each connection needs a file descriptor.
	maxReserved      = 2 * maxStreams // for streams, pages and requests in a queue
	spareConnections = 512            // for answers that wait for nothing, such as those to probes
)

// Options are the settings of a Server. Addr and Log are needed.
type Options struct {
	Addr    string // HOST:PORT
	Version string // of the program
	Log     *slog.Logger
	Origins []string // web pages whose scripts may read the answers, GP_APIORIGINS; "*": all

	// MetricsAddr is a second HOST:PORT, which serves /metrics and nothing else. It may be empty.
	MetricsAddr string
}

// Server answers HTTP requests for the whole life of the process, even before there is a node. It is safe for
// concurrent use: only the attached node is ever replaced.
type Server struct {
	options  Options
	listener net.Listener
	registry *prometheus.Registry
	faults   *faultlog.Log
	queues   *queues
	streams  *streams
	pending  *semaphore.Weighted     // bytes of large answers that are being sent, up to maxPending
	exports  *semaphore.Weighted     // CSV answers that are being sent, up to maxExports
	attached atomic.Pointer[Checker] // nil until Attach

	metricsListener net.Listener // nil without Options.MetricsAddr
}

// Listen opens the addresses. Until Attach the server says that the node is starting.
func Listen(ctx context.Context, o Options) (*Server, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", o.Addr)
	if err != nil {
		return nil, fmt.Errorf("listen for HTTP: %w", err)
	}
	metricsListener, err := listenForMetrics(ctx, o.MetricsAddr)
	if err != nil {
		return nil, errors.Join(err, listener.Close())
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

// newRegistry returns a registry with the metrics of the process.
func newRegistry(version string) *prometheus.Registry {
	buildInfo := prometheus.NewGauge(prometheus.GaugeOpts{
		Name:        "gossip_price_build_info",
		Help:        "Always 1; the version is its label.",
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

// Attach sets the node that answers all further requests: a Node, or the Checker of a bootstrap node.
func (s *Server) Attach(n Checker) { s.attached.Store(&n) }

func (s *Server) node() Checker {
	if n := s.attached.Load(); n != nil {
		return *n
	}
	return starting{}
}

// nodeAs returns the attached node, if it is of the kind that a route needs.
func nodeAs[N Checker](attached Checker) (N, error) {
	node, fits := attached.(N)
	_, isStarting := attached.(starting)
	switch {
	case fits:
		return node, nil
	case isStarting:
		return node, errStarting
	}
	return node, problemf(http.StatusNotFound, "this node has no prices: it is a bootstrap node or a relay")
}

// Metrics returns the registry that /metrics shows.
func (s *Server) Metrics() prometheus.Registerer { return s.registry }

// Addr returns the address that the server listens on, HOST:PORT.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Run serves until ctx ends. It returns nil then. Call it once.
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
	server := newHTTPServer(logRequests(s.options.Log, s.newHandler()), s.options.Log)
	conns.Limit(ctx, server, maxReserved, spareConnections)
	return serve(ctx, s.listener, server)
}

// Serve runs a handler on a listener, with the timeouts of this package, until ctx ends. It returns nil then.
// It always closes the listener and all connections before it returns.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	return serve(ctx, listener, newHTTPServer(handler, nil))
}

// newHTTPServer returns a server that logs its errors, such as a failure to accept. If log is nil, they go
// to the standard logger.
func newHTTPServer(handler http.Handler, log *slog.Logger) *http.Server {
	server := &http.Server{
		Handler:        handler,
		ReadTimeout:    readTimeout,
		WriteTimeout:   writeTimeout,
		IdleTimeout:    idleTimeout,
		MaxHeaderBytes: maxHeader,
	}
	if log != nil {
		server.ErrorLog = slog.NewLogLogger(log.Handler(), slog.LevelWarn)
	}
	return server
}

func serve(ctx context.Context, listener net.Listener, server *http.Server) error {
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	select {
	case err := <-served:
		_ = server.Close() // connections and streams would live on
		return fmt.Errorf("serve HTTP: %w", err)
	case <-ctx.Done():
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if err := server.Shutdown(stopping); err != nil {
		_ = server.Close() // the answers under way had their time
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP: %w", err)
	}
	return nil
}

// maxScrapers bounds the connections to that address that are kept open. As many again get one answer,
// and are closed.
const maxScrapers = 64

// listenForMetrics opens the address. Without one it returns nil.
func listenForMetrics(ctx context.Context, addr string) (listener net.Listener, err error) {
	if addr != "" {
		listener, err = new(net.ListenConfig).Listen(ctx, "tcp", addr)
	}
	if err != nil {
		return nil, fmt.Errorf("listen for metrics at GP_METRICSADDR: %w", err)
	}
	return listener, nil
}

// MetricsAddr returns the address at which only /metrics is served, HOST:PORT. It is empty if there is none.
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
		sendProblem(w, problemf(http.StatusNotFound, "this is GP_METRICSADDR, which serves only /metrics: "+
			"ask GP_APIADDR, or run the command on the node's machine without --url"))
	})
	server := newHTTPServer(logRequests(s.options.Log, mux), s.options.Log)
	conns.Limit(ctx, server, maxScrapers, maxScrapers)
	return serve(ctx, s.metricsListener, server)
}

// logRequests returns a handler that logs each request at debug level, when its answer has ended.
func logRequests(log *slog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		if !log.Enabled(ctx, slog.LevelDebug) {
			next.ServeHTTP(w, r)
			return
		}
		began := time.Now()
		answer := &statusWriter{ResponseWriter: w, status: http.StatusOK}
		defer func() { // an answer that is cut off ends in a panic
			// The query stays out: a proxy in front may take its tokens there.
			log.DebugContext(ctx, "HTTP request",
				"method", fmt.Sprintf("%.16s", r.Method), "path", fmt.Sprintf("%.200s", r.URL.Path),
				"status", answer.status, "from", r.RemoteAddr, "ms", time.Since(began).Milliseconds())
		}()
		next.ServeHTTP(answer, r)
	})
}

// statusWriter remembers the status of an answer.
type statusWriter struct {
	http.ResponseWriter
	status int
}

// WriteHeader implements http.ResponseWriter.
func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Flush implements http.Flusher, by which the compression passes a part of an answer on.
func (w *statusWriter) Flush() { _ = w.FlushError() }

// FlushError lets a stream notice that its reader has gone.
func (w *statusWriter) FlushError() error {
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap lets http.ResponseController set deadlines.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// allowOrigins lets scripts of some origins read the answers (CORS: the Fetch standard, section 3.2).
// The origin "*" stands for all.
func allowOrigins(origins []string, h http.Handler) http.Handler {
	if len(origins) == 0 {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Add("Vary", "Origin")
		i := slices.IndexFunc(origins, func(o string) bool { return o == "*" || o == r.Header.Get("Origin") })
		if i < 0 {
			h.ServeHTTP(w, r)
			return
		}
		header.Set("Access-Control-Allow-Origin", origins[i])
		header.Set("Access-Control-Expose-Headers", "Retry-After")
		if r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != "" {
			answerPreflight(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// answerPreflight allows all headers that a script wants to send: no header gives a reader more rights. They
// are named one by one, because "*" does not cover Authorization, which a proxy may need.
func answerPreflight(w http.ResponseWriter, r *http.Request) {
	allowed := append([]string{"Last-Event-ID"}, r.Header.Values("Access-Control-Request-Headers")...)
	header := w.Header()
	header.Add("Vary", "Access-Control-Request-Headers")
	header.Set("Access-Control-Allow-Methods", "GET, HEAD")
	header.Set("Access-Control-Allow-Headers", strings.Join(allowed, ", "))
	header.Set("Access-Control-Max-Age", "86400")
	w.WriteHeader(http.StatusNoContent)
}
