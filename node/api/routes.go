package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/klauspost/compress/gzhttp"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// routes is everything that the server answers, but for the page at / and /assets/. To add a route, add an entry: ask
// makes one that a function of answers.go answers with JSON. Parameters are in openapi.go.
func (s *Server) routes() []route {
	exposition := promhttp.HandlerFor(s.metrics, promhttp.HandlerOpts{DisableCompression: true})
	metrics := func(w http.ResponseWriter, r *http.Request, _ query) error { exposition.ServeHTTP(w, r); return nil }
	return []route{
		ask(s, "/healthz", "The process is running.", s.alive),
		ask(s, "/readyz", "Whether prices reach their quorum and are stored; 503 with the reasons if not.", ready),
		{path: "/metrics", summary: "Prometheus metrics.", media: "text/plain", handle: metrics},
		{path: "/v1/openapi.json", summary: "This description, OpenAPI 3.1.", media: mediaJSON, handle: s.openapi()},
		ask(s, "/v1/checks", "What this node finds when it looks at itself, what it means and what to do.", checks),
		ask(s, "/v1/prices", "Stored prices with their proofs, the newest rounds first, page by page.",
			prices, "pair", "since", "until", "limit", "cursor", "verify"),
		ask(s, "/v1/prices/latest", "The price of a pair at present, or at another time: that of the newest round with one.",
			latest, "pair", "at", "verify"),
		ask(s, "/v1/prices/{id}", "One price with its proof, stored or on its way.", onePrice, "id", "verify"),
		{
			path: "/v1/stream", summary: "Prices when a quorum has signed them, and when they are stored: Server-Sent Events.",
			params: []string{"pair"}, media: mediaStream, handle: s.stream(),
		},
		ask(s, "/v1/rounds", "The last rounds, newest first: who saw which price, who proposed and signed, what is stored.",
			rounds, "id", "pair", "limit"),
		ask(s, "/v1/rounds/{round}", "One round, by the unix second at which it starts.", oneRound, "round", "pair"),
		ask(s, "/v1/network", "The members as this node knows them, and what is wrong with them.", network),
	}
}

// route is one path to GET, and HEAD with it. What it says of itself is what /v1/openapi.json says.
type route struct {
	path    string // as net/http has it, with {names} for parameters
	summary string
	params  []string     // names of parameters, see openapi.go
	media   string       // content type of the answer
	answer  reflect.Type // what the JSON of the answer is made of; nil: it is not JSON, or not ours
	handle  handle
}

// handle answers one request. It writes nothing before it returns an error.
type handle func(w http.ResponseWriter, r *http.Request, q query) error

const (
	mediaJSON    = "application/json"
	mediaProblem = "application/problem+json"
)

// ask returns a route that is answered with the JSON of an A, by a node of the kind N: Checker, or Node.
// names are those of the parameters.
func ask[N Checker, A any](s *Server, path, summary string,
	f func(context.Context, N, *request) (A, error), names ...string,
) route {
	answer := func(ctx context.Context, q query) (answer A, text []byte, err error) {
		node, err := nodeOf[N](s)
		if err != nil {
			return answer, nil, err
		}
		r := &request{query: q, queues: s.queues}
		defer r.leaveQueue()
		if answer, err = f(ctx, node, r); err == nil {
			text, err = json.Marshal(answer)
		}
		return answer, text, err
	}
	return route{path, summary, names, mediaJSON, reflect.TypeFor[A](), func(
		w http.ResponseWriter, r *http.Request, q query,
	) error {
		ctx, cancel := context.WithTimeout(r.Context(), answerTimeout)
		defer cancel()
		a, text, err := answer(ctx, q)
		if err != nil {
			return err
		}
		if size := int64(len(text)); size > smallAnswer {
			if !s.pending.TryAcquire(size) { // one that waits takes memory too
				return faultf(http.StatusServiceUnavailable, "too many large answers are under way")
			}
			defer s.pending.Release(size)
		}
		status := http.StatusOK
		if r, ok := any(a).(Readiness); ok && !r.Ready {
			status = http.StatusServiceUnavailable
		}
		send(w, mediaJSON, status, text)
		return nil
	}}
}

func nodeOf[N Checker](s *Server) (N, error) {
	node, able := (*s.node.Load()).(N)
	if !able {
		return node, faultf(http.StatusNotFound, "this node has no prices: it is starting, or a bootstrap node")
	}
	return node, nil
}

// newHandler returns what answers all requests: the routes, the page for people, and problems for the rest.
func (s *Server) newHandler() http.Handler {
	mux := http.NewServeMux()
	for _, r := range s.routes() {
		var h http.Handler = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			w.Header().Set("Cache-Control", "no-store")
			q, err := parseQuery(req, r.params)
			if err == nil {
				err = r.handle(w, req, q)
			}
			if err != nil {
				refuse(w, err)
			}
		})
		if r.media != mediaStream { // each event goes out by itself
			h = gzhttp.GzipHandler(h)
		}
		mux.Handle("GET "+r.path, h)
	}
	page := func(w http.ResponseWriter, r *http.Request) { (*s.node.Load()).Page().ServeHTTP(w, r) }
	mux.HandleFunc("GET /{$}", page)
	mux.HandleFunc("GET /assets/{name}", page)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			refuse(w, faultf(http.StatusMethodNotAllowed, "everything is read only: GET or HEAD"))
			return
		}
		refuse(w, faultf(http.StatusNotFound, "nothing is served at %.80q; /v1/openapi.json lists what is", r.URL.Path))
	})
	return share(s.options.Origins, mux)
}

// share lets scripts of the given origins read the answers (CORS, the Fetch standard, section 3.2); "*" stands for all.
func share(origins []string, h http.Handler) http.Handler {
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
			header.Set("Access-Control-Allow-Methods", "GET, HEAD")
			header.Set("Access-Control-Allow-Headers", "Last-Event-ID")
			header.Set("Access-Control-Max-Age", "86400")
			w.WriteHeader(http.StatusNoContent)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// send answers with a text. The reader has writeTimeout from now on, however long the answer took to make.
func send(w http.ResponseWriter, media string, status int, text []byte) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	w.Header().Set("Content-Type", media)
	w.Header().Set("Content-Length", strconv.Itoa(len(text)+1))
	w.WriteHeader(status)
	_, _ = w.Write(text) // a client that went away misses nothing
	_, _ = io.WriteString(w, "\n")
}

// fault is an answer that says what is wrong: problem details (RFC 9457).
type fault struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`
}

func (f fault) Error() string { return f.Detail }

// Is makes the client's errors wrap ErrNotFound.
func (f fault) Is(target error) bool { return target == ErrNotFound && f.Status == http.StatusNotFound }

func faultf(status int, format string, args ...any) fault {
	return fault{http.StatusText(status), status, fmt.Sprintf(format, args...)}
}

// refuse answers with the problem that an error is.
func refuse(w http.ResponseWriter, err error) {
	var f fault
	switch {
	case errors.As(err, &f):
	case errors.Is(err, ErrNotFound):
		f = faultf(http.StatusNotFound, "%s", err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		f = faultf(http.StatusServiceUnavailable, "the answer takes longer than %s", answerTimeout)
	default:
		f = faultf(http.StatusInternalServerError, "%s", err)
	}
	w.Header().Set("Cache-Control", "no-store")
	if f.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	text, _ := json.Marshal(f) // strings and a number have JSON
	send(w, mediaProblem, f.Status, text)
}
