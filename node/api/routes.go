package api

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/klauspost/compress/gzhttp"
	"golang.org/x/sync/semaphore"

	"github.com/gossip-price/gossip-price/node/api/internal/conns"
)

// route is one path for GET and HEAD. /v1/openapi.json and the table in docs/api.md are made of the routes.
type route struct {
	path     string // a pattern of net/http, with {names} for parameters
	summary  string
	params   []string // names from the table in query.go
	example  string   // a query for the page /api, with its question mark; may be empty
	endpoint endpoint
}

// endpoint answers the requests of a route.
type endpoint struct {
	media  string       // content type of the answer
	answer reflect.Type // the Go type of a JSON answer; nil: the answer has no schema
	// serve answers one request. If it returns an error but errCutOff, it has written nothing.
	serve func(w http.ResponseWriter, r *http.Request, q query) error
}

// routes returns everything that the server answers, except the pages at / and /api, and /assets/.
func (s *Server) routes() []route {
	return slices.Concat(s.priceRoutes(), s.roundRoutes(), s.processRoutes())
}

// priceRoutes give prices, and what is made of them. They need a gossip node.
func (s *Server) priceRoutes() []route {
	return []route{
		{
			path:     "/v1/prices/latest",
			summary:  "The price of a pair at present, or at another time: that of the newest round with one.",
			params:   []string{"pair", "at", "verify"},
			endpoint: jsonEndpoint(s, latestPrice),
		},
		{
			path:     "/v1/prices",
			summary:  "Stored prices with their proofs, the newest rounds first, page by page.",
			params:   []string{"pair", "from", "to", "since", "until", "limit", "cursor", "verify"},
			example:  "?limit=3",
			endpoint: jsonEndpoint(s, listPrices),
		},
		{
			path:     "/v1/prices.csv",
			summary:  "All stored prices of a range as one CSV file, which 'gossip-price verify' checks.",
			params:   []string{"pair", "from", "to", "since", "until"},
			example:  "?since=1h",
			endpoint: s.csvEndpoint(exportPrices),
		},
		{
			path:     "/v1/prices/{id}",
			summary:  "One price with its proof, stored or on its way.",
			params:   []string{"id", "verify"},
			endpoint: jsonEndpoint(s, priceByID),
		},
		{
			path:     "/v1/candles",
			summary:  "Open, high, low, close, count and time-weighted average of one pair, the newest first.",
			params:   []string{"pair", "every", "from", "to", "since", "until", "limit", "cursor"},
			example:  "?pair={pair}&every=1h&since=24h",
			endpoint: jsonEndpoint(s, listCandles),
		},
		{
			path:     "/v1/candles.csv",
			summary:  "All candles of a range as one CSV file.",
			params:   []string{"pair", "every", "from", "to", "since", "until"},
			example:  "?pair={pair}&every=1h&since=7d",
			endpoint: s.csvEndpoint(exportCandles),
		},
		{
			path:     "/v1/pairs",
			summary:  "All pairs in the order of GP_PAIRS, each with its newest price and its change in 24 hours.",
			endpoint: jsonEndpoint(s, listPairs),
		},
	}
}

// roundRoutes show the network at work. They need a gossip node.
func (s *Server) roundRoutes() []route {
	return []route{
		{
			path:     streamPath,
			summary:  "Prices when a quorum has signed them, and when they are stored: Server-Sent Events.",
			params:   []string{"pair"},
			endpoint: endpoint{media: mediaStream, serve: s.serveStream},
		},
		{
			path:     "/v1/rounds",
			summary:  "The last rounds, newest first: who saw which price, who proposed and signed, what is stored.",
			params:   []string{"id", "pair", "limit"},
			example:  "?limit=2",
			endpoint: jsonEndpoint(s, listRounds),
		},
		{
			path:     "/v1/rounds/{round}",
			summary:  "One round, by the unix second at which it starts, or by any time within it.",
			params:   []string{"round", "pair"},
			endpoint: jsonEndpoint(s, roundAtTime),
		},
		{
			path:     "/v1/network",
			summary:  "The members as this node knows them, and what is wrong with them.",
			endpoint: jsonEndpoint(s, listMembers),
		},
	}
}

// processRoutes also work on a bootstrap node, and while the node starts.
func (s *Server) processRoutes() []route {
	return []route{
		{
			path:     "/healthz",
			summary:  "The process is running.",
			endpoint: jsonEndpoint(s, s.liveness),
		},
		{
			path:     "/readyz",
			summary:  "Whether prices reach their quorum and are stored; 503 with the reasons if not.",
			endpoint: jsonEndpoint(s, readiness),
		},
		{
			path:     "/v1/checks",
			summary:  "What this node finds when it looks at itself, what it means and what to do.",
			endpoint: jsonEndpoint(s, listChecks),
		},
		{
			path:     "/metrics",
			summary:  "Prometheus metrics.",
			endpoint: s.metricsEndpoint(),
		},
		{
			path:     "/v1/openapi.json",
			summary:  "This description, OpenAPI 3.1.",
			endpoint: s.openAPIEndpoint(),
		},
	}
}

// newHandler returns the handler of all requests.
func (s *Server) newHandler() http.Handler {
	mux := http.NewServeMux()
	for _, r := range s.routes() {
		mux.Handle("GET "+r.path, s.routeHandler(r))
	}
	mux.Handle("GET /{$}", s.reportErrors(s.servePage))
	mux.Handle("GET /api", s.reportErrors(s.servePage))
	mux.Handle("GET /assets/{name}", s.reportErrors(s.servePage))
	mux.HandleFunc("/", refuseUnknown)
	return allowOrigins(s.options.Origins, mux)
}

// routeHandler returns a handler that parses the route's parameters and calls its endpoint.
func (s *Server) routeHandler(rt route) http.Handler {
	handler := s.reportErrors(func(w http.ResponseWriter, r *http.Request) error {
		w.Header().Set("Cache-Control", "no-store")
		q, err := parseQuery(r, rt.params)
		if err != nil {
			return err
		}
		return rt.endpoint.serve(w, r, q)
	})
	if rt.endpoint.media == mediaStream {
		return handler // compression would hold events back
	}
	return gzhttp.GzipHandler(handler)
}

// answerTimeout bounds the work on one answer, including its wait in a queue.
const answerTimeout = 5 * time.Second

// jsonEndpoint returns an endpoint that sends the result of a function as JSON. N is the kind of node that
// the function needs: Node, or just Checker.
func jsonEndpoint[N Checker, A any](s *Server, ask func(context.Context, N, *request) (A, error)) endpoint {
	serve := func(w http.ResponseWriter, r *http.Request, q query) error {
		node, err := nodeAs[N](s.node())
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(r.Context(), answerTimeout)
		defer cancel()
		req := &request{query: q, queues: s.queues}
		defer req.leaveQueue()

		answer, err := ask(ctx, node, req)
		if err != nil {
			return err
		}
		body, err := json.Marshal(answer)
		if err != nil {
			return err
		}
		req.leaveQueue() // a slow reader must not keep its place
		return s.sendJSON(w, statusOf(answer), body)
	}
	return endpoint{media: mediaJSON, answer: reflect.TypeFor[A](), serve: serve}
}

func (s *Server) servePage(w http.ResponseWriter, r *http.Request) error {
	if !conns.Reserve(r.Context()) { // a chart may wait for the price store
		return errFull
	}
	s.node().Page().ServeHTTP(w, r)
	return nil
}

// refuseUnknown answers the requests that match no route.
func refuseUnknown(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		sendProblem(w, problemf(http.StatusMethodNotAllowed, "everything is read only: GET or HEAD"))
		return
	}
	sendProblem(w, problemf(http.StatusNotFound,
		"nothing is served at %.80q; /api and /v1/openapi.json list what is", r.URL.Path))
}

// How many requests may work at once. The others wait for a place, up to answerTimeout.
const (
	storePlaces   = 3 // one connection to the price store is left to the writer
	journalPlaces = 4 // the node's own writes wait behind these reads
	memoryPlaces  = 4 // an answer may copy a few MiB
)

// queues bound the costly work of all requests. Each thing that can hang has a queue of its own, and a
// request joins a queue only right before it needs that thing. So a request that needs no database never
// waits for one.
type queues struct {
	store   *semaphore.Weighted
	journal *semaphore.Weighted
	memory  *semaphore.Weighted // no I/O is done with a place of this queue
}

func newQueues() *queues {
	return &queues{
		store:   semaphore.NewWeighted(storePlaces),
		journal: semaphore.NewWeighted(journalPlaces),
		memory:  semaphore.NewWeighted(memoryPlaces),
	}
}

// request is a query that is being answered. It belongs to the goroutine of its handler.
type request struct {
	query
	queues *queues
	place  *semaphore.Weighted // the queue in which it holds a place; nil: none
}

// waitFor waits for a place in a queue. It first gives up the place that the request holds, so one queue
// can't block another.
func (r *request) waitFor(ctx context.Context, queue *semaphore.Weighted) error {
	r.leaveQueue()
	if !conns.Reserve(ctx) {
		return errFull
	}
	if err := queue.Acquire(ctx, 1); err != nil {
		return err
	}
	r.place = queue
	return nil
}

// leaveQueue gives up the request's place, if it holds one.
func (r *request) leaveQueue() {
	if r.place != nil {
		r.place.Release(1)
		r.place = nil
	}
}
