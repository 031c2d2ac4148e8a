// Package api is the HTTP interface of a node, and the client with which the commands ask it.
//
// routes.go is the table of all that is served; /v1/openapi.json is made from it.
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
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/net/netutil"
	"golang.org/x/sync/semaphore"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// ErrNotFound is wrapped by the errors of a Node that does not have what was asked for. The answer is 404.
var ErrNotFound = errors.New("not found")

// Checker is what every node can be asked, a bootstrap node too.
type Checker interface {
	// Checks returns all checks of the node on itself, in the same order at each call.
	Checks() []health.Check
	// Ready returns the failing checks: prices don't reach their quorum, or are not stored. None: the node is ready.
	Ready() []health.Check
	// Page returns what serves / and /assets/.
	Page() http.Handler
}

// Node is what a gossip node can be asked besides. Methods without a context take no I/O.
type Node interface {
	Checker
	// Policy returns the settings that decide about prices.
	Policy() consensus.Policy
	// Recorded reports whether the node's source replays recorded prices.
	Recorded() bool
	// Latest returns the price of a pair at present; of an empty pair that of the first one. Errors wrap ErrNotFound.
	Latest(pair price.Pair) (history.Latest, error)
	// PriceAt returns the stored price of the newest round that began at or before a time. Errors wrap ErrNotFound.
	PriceAt(ctx context.Context, pair price.Pair, at time.Time) (consensus.Row, error)
	// StoredPrices returns a page of the price store. The node fills in the query's Network.
	StoredPrices(ctx context.Context, q store.Query) (store.Page, error)
	// Price returns one price, of the price store or, if it is not stored yet, of the journal. Errors wrap ErrNotFound.
	Price(ctx context.Context, id signing.Digest) (row consensus.Row, stored bool, err error)
	// Rounds returns rounds, the newest first: from memory, and those that only the journal has if the query names them.
	// With a ctx that has ended it must not wait, and should still return what is in memory.
	Rounds(ctx context.Context, q history.Query) ([]history.Round, error)
	// Network returns what the node knows of the members.
	Network() members.Network
	// Feed returns what /v1/stream sends.
	Feed() *Feed
}

// Options are the settings of a Server. Addr and Log are needed.
type Options struct {
	Addr    string // HOST:PORT
	Version string // of the program
	Log     *slog.Logger
	Origins []string // web pages whose scripts may read the answers, GP_APIORIGINS; "*": all
}

// Bounds of a request. Nothing that is served takes a body.
const (
	readTimeout    = 5 * time.Second
	writeTimeout   = 10 * time.Second
	idleTimeout    = time.Minute
	answerTimeout  = 5 * time.Second // work on one answer
	maxHeader      = 16 << 10        // bytes
	maxQuery       = 1 << 10         // bytes
	maxConnections = 2 * maxStreams  // each takes a file of the process; further ones wait
	// maxPending bounds the answers that readers are taking, in bytes together. Those up to smallAnswer don't count.
	maxPending  = 64 << 20
	smallAnswer = 64 << 10
	// shutdownTimeout bounds the wait for answers that are under way.
	shutdownTimeout = time.Second
)

// Server answers the requests that routes.go lists, from the first moment of the process to the last.
type Server struct {
	options  Options
	listener net.Listener
	handler  http.Handler
	metrics  *prometheus.Registry
	streams  prometheus.Gauge
	dropped  prometheus.Counter
	queues   *queues
	pending  *semaphore.Weighted
	node     atomic.Pointer[Checker] // never nil
	ended    chan struct{}           // closed when the server stops: streams end then
}

// Listen opens the address. Until Attach the server says that the node is starting.
func Listen(ctx context.Context, o Options) (*Server, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", o.Addr)
	if err != nil {
		return nil, fmt.Errorf("listen for HTTP: %w", err)
	}
	s := &Server{
		options: o, listener: listener, metrics: prometheus.NewRegistry(), pending: semaphore.NewWeighted(maxPending),
		queues: newQueues(), ended: make(chan struct{}),
	}
	s.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	with := promauto.With(s.metrics)
	with.NewGaugeVec(prometheus.GaugeOpts{
		Name: "gossip_price_build_info", Help: "Always 1; the version is its label.",
	}, []string{"version"}).WithLabelValues(o.Version).Set(1)
	s.streams = with.NewGauge(prometheus.GaugeOpts{
		Name: "gossip_price_api_streams", Help: "Streams of /v1/stream that are open.",
	})
	s.dropped = with.NewCounter(prometheus.CounterOpts{
		Name: "gossip_price_api_streams_dropped_total", Help: "Streams that ended because their readers were too slow.",
	})
	s.Attach(starting{})
	s.handler = s.newHandler()
	return s, nil
}

// Attach names the node that is asked from now on: a Node, or a bootstrap node, which is no more than a Checker.
func (s *Server) Attach(n Checker) { s.node.Store(&n) }

// Metrics returns where the metrics are registered that /metrics shows.
func (s *Server) Metrics() prometheus.Registerer { return s.metrics }

// Addr returns the address that the server listens on, HOST:PORT.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Run serves until ctx ends. It returns nil then. Call it once.
func (s *Server) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { close(s.ended) })()
	log := slog.NewLogLogger(s.options.Log.Handler(), slog.LevelWarn) // panics of handlers, among others
	return serve(ctx, netutil.LimitListener(s.listener, maxConnections), &http.Server{Handler: s.handler, ErrorLog: log})
}

// Serve answers the requests that come to a listener, each within the bounds of this package, until ctx ends. It
// returns nil then. In any case it has closed the listener and all its connections.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	return serve(ctx, listener, &http.Server{Handler: handler})
}

func serve(ctx context.Context, listener net.Listener, server *http.Server) error {
	server.ReadTimeout, server.WriteTimeout, server.IdleTimeout = readTimeout, writeTimeout, idleTimeout
	server.MaxHeaderBytes = maxHeader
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
	if server.Shutdown(stopping) != nil {
		_ = server.Close() // the answers under way had their time
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP: %w", err)
	}
	return nil
}

// starting is the node before there is one.
type starting struct{}

func (starting) Checks() []health.Check {
	return []health.Check{{Name: "start", State: health.Failing, Detail: "the node is starting"}}
}

func (s starting) Ready() []health.Check { return s.Checks() }

func (starting) Page() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Refresh", "1")
		http.Error(w, "The node is starting.", http.StatusServiceUnavailable)
	})
}
