// A request passes through these files:
//
//  1. routes.go defines the route table and the handling that all routes share.
//  2. query.go parses the parameters.
//  3. prices.go, candles.go, pairs.go, rounds.go or status.go queries the Node. Expensive work first waits
//     in one of the queues in queues.go.
//  4. response.go writes the JSON result or error, or csv.go streams a file.
//
// server.go handles listening and shutdown, middleware.go adds the request log and CORS, stream.go serves events,
// and openapi.go documents the routes. left.go has what changes once the node has left the network.

package api

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/klauspost/compress/gzhttp"

	"github.com/gossip-price/gossip-price/node/api/internal/conns"
)

// route is a path served for GET and HEAD. The routes also generate /v1/openapi.json, the /api page and the
// table in docs/reference/api.md.
type route struct {
	path     string // net/http pattern, with {name} for path parameters
	summary  string
	params   []string // keys of the parameters map in query.go
	example  string   // example query string for the /api page, including the "?"; optional
	endpoint endpoint
}

// endpoint is a route's handler and response type.
type endpoint struct {
	media    string       // response content type
	response reflect.Type // Go type of a JSON response; nil if there is no schema
	// serve handles one request. If it returns an error other than errAborted, it must not have written
	// anything.
	serve func(w http.ResponseWriter, r *http.Request, q query) error
}

// routes returns all API routes. The HTML pages (/ and /api) and /assets/ are registered separately.
func (s *Server) routes() []route {
	return slices.Concat(s.priceRoutes(), s.roundRoutes(), s.processRoutes())
}

// priceRoutes serve prices and data derived from them. They require a gossip node.
func (s *Server) priceRoutes() []route {
	return []route{
		{
			path:     "/v1/prices/latest",
			summary:  "Get a pair's latest price, or its price at a given time.",
			params:   []string{"pair", "at", "verify"},
			endpoint: jsonEndpoint(s, latestPriceOrHalt),
		},
		{
			path:     "/v1/prices",
			summary:  "List stored prices, and optionally pending ones, with their proofs, newest first.",
			params:   []string{"pair", "from", "to", "since", "until", "limit", "cursor", "verify", "pending"},
			example:  "?limit=3",
			endpoint: jsonEndpoint(s, listPrices),
		},
		{
			path:     "/v1/prices.csv",
			summary:  "Export stored prices as a CSV file that 'gossip-price verify' can check.",
			params:   []string{"pair", "from", "to", "since", "until"},
			example:  "?since=1h",
			endpoint: s.csvEndpoint(exportPrices),
		},
		{
			path:     "/v1/prices/{id}",
			summary:  "Get a stored or pending price and its proof by ID.",
			params:   []string{"id", "verify"},
			endpoint: jsonEndpoint(s, priceByID),
		},
		{
			path:     "/v1/candles",
			summary:  "List a pair's OHLC candles with time-weighted averages, newest first.",
			params:   []string{"pair", "every", "from", "to", "since", "until", "limit", "cursor"},
			example:  "?pair={pair}&every=1h&since=24h",
			endpoint: jsonEndpointWithin(s, candleWait+requestTimeout, listCandles),
		},
		{
			path:     "/v1/candles.csv",
			summary:  "Export a pair's candles as a CSV file.",
			params:   []string{"pair", "every", "from", "to", "since", "until"},
			example:  "?pair={pair}&every=1h&since=7d",
			endpoint: s.csvEndpoint(exportCandles),
		},
		{
			path:     "/v1/pairs",
			summary:  "List all pairs with their latest price and 24-hour change.",
			endpoint: jsonEndpoint(s, listPairs),
		},
		{
			path:     "/v1/halts",
			summary:  "List the pairs that have no new price because of a halt, such as a closed market.",
			endpoint: jsonEndpoint(s, listHalts),
		},
		{
			path:     "/v1/thresholds",
			summary:  "Get the price move that makes the network sign a new price.",
			endpoint: jsonEndpoint(s, getThresholds),
		},
		{
			path:     "/v1/roster",
			summary:  "List hashes of the current and scheduled members and quorum, to detect an outdated roster.",
			endpoint: jsonEndpoint(s, getRoster),
		},
	}
}

// roundRoutes serve live consensus and membership data. They require a gossip node.
func (s *Server) roundRoutes() []route {
	return []route{
		{
			path:     streamPath,
			summary:  "Stream prices as Server-Sent Events when they are signed and when they are stored.",
			params:   []string{"pair", "pairs"},
			endpoint: endpoint{media: mediaStream, serve: s.serveStream},
		},
		{
			path:     "/v1/rounds",
			summary:  "List recent rounds with their observations and signatures, newest first.",
			params:   []string{"id", "pair", "limit"},
			example:  "?limit=2",
			endpoint: jsonEndpoint(s, listRounds),
		},
		{
			path:     "/v1/rounds/{round}",
			summary:  "Get a round by its start time in Unix seconds, or by any time within it.",
			params:   []string{"round", "pair"},
			endpoint: jsonEndpoint(s, roundAtTime),
		},
		{
			path:     "/v1/inputs",
			summary:  "List the pairs that this node averages or converts to get each pair's price.",
			endpoint: jsonEndpoint(s, getInputs),
		},
		{
			path:     "/v1/network",
			summary:  "List the network's members, their status and any problems.",
			endpoint: jsonEndpoint(s, listMembers),
		},
	}
}

// processRoutes are available on every kind of node, even during startup.
func (s *Server) processRoutes() []route {
	return []route{
		{
			path:     "/healthz",
			summary:  "Check that the process is running (liveness probe).",
			endpoint: jsonEndpoint(s, s.liveness),
		},
		{
			path:     "/readyz",
			summary:  "Check readiness: returns 503 with the failing health checks, if any.",
			endpoint: jsonEndpoint(s, s.readiness),
		},
		{
			path:     "/v1/checks",
			summary:  "List the node's health checks, with a remedy for each problem.",
			endpoint: jsonEndpoint(s, listChecks),
		},
		{
			path:     "/v1/summary",
			summary:  "Get the status page's headline, and the problems grouped by cause.",
			endpoint: jsonEndpoint(s, summarize),
		},
		{
			path:     "/metrics",
			summary:  "Get Prometheus metrics.",
			endpoint: s.metricsEndpoint(),
		},
		{
			path:     "/v1/openapi.json",
			summary:  "Get the OpenAPI 3.1 description of this API.",
			endpoint: s.openAPIEndpoint(),
		},
	}
}

// newHandler returns the root handler.
func (s *Server) newHandler() http.Handler {
	mux := http.NewServeMux()
	for _, r := range s.routes() {
		mux.Handle("GET "+r.path, s.routeHandler(r))
	}
	mux.Handle("GET /{$}", s.reportErrors(s.servePage))
	mux.Handle("GET /api", s.reportErrors(s.servePage))
	mux.Handle("GET /assets/{name}", s.reportErrors(s.servePage))
	mux.HandleFunc("/", rejectUnknown)
	return allowOrigins(s.options.Origins, s.closeAfterLeaving(mux))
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
		return handler // compression would buffer the events
	}
	return gzhttp.GzipHandler(handler)
}

// requestTimeout limits the time spent building a response, including time spent in a queue.
const requestTimeout = 5 * time.Second

// jsonEndpoint returns an endpoint that sends handle's result as JSON. N is the interface that handle
// requires: Node or Checker.
func jsonEndpoint[N Checker, A any](s *Server, handle func(context.Context, N, *request) (A, error)) endpoint {
	return jsonEndpointWithin(s, requestTimeout, handle)
}

// jsonEndpointWithin is jsonEndpoint with another time limit.
func jsonEndpointWithin[N Checker, A any](
	s *Server, timeout time.Duration, handle func(context.Context, N, *request) (A, error),
) endpoint {
	serve := func(w http.ResponseWriter, r *http.Request, q query) error {
		node, err := nodeAs[N](s.node())
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		req := &request{query: q, queues: s.queues}
		defer req.release()

		result, err := handle(ctx, node, req)
		if err != nil {
			return err
		}
		body, err := json.Marshal(result)
		if err != nil {
			return err
		}
		req.release() // a slow client must not hold a slot
		return s.sendJSON(w, statusOf(result), body)
	}
	return endpoint{media: mediaJSON, response: reflect.TypeFor[A](), serve: serve}
}

func (s *Server) servePage(w http.ResponseWriter, r *http.Request) error {
	if !conns.Reserve(r.Context()) { // the page may block on the database
		return errFull
	}
	s.node().Page().ServeHTTP(w, r)
	return nil
}

// rejectUnknown handles requests that match no route.
func rejectUnknown(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		sendProblem(w, problemf(http.StatusMethodNotAllowed, "the API is read-only; use GET or HEAD"))
		return
	}
	sendProblem(w, problemf(http.StatusNotFound,
		"unknown path %.80q; see /api or /v1/openapi.json for the available routes", r.URL.Path))
}
