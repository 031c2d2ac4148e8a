package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

const (
	mediaJSON    = "application/json"
	mediaProblem = "application/problem+json"
)

const (
	maxPending    = 64 << 20 // total bytes of large responses in flight
	smallResponse = 64 << 10 // bytes; responses up to this size are exempt from maxPending
)

// retryAfter is the Retry-After value sent with a 503, in seconds.
const retryAfter = "1"

// nonNil ensures that an empty slice is encoded as [] rather than null.
func nonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// statusOf returns the HTTP status for a result. /readyz must signal failure this way, because probes ignore
// the body.
func statusOf(result any) int {
	if r, ok := result.(Readiness); ok && !r.Ready {
		return http.StatusServiceUnavailable
	}
	return http.StatusOK
}

// sendJSON sends a JSON response. It rejects a large one if slow clients are already holding too much memory.
func (s *Server) sendJSON(w http.ResponseWriter, status int, body []byte) error {
	if size := int64(len(body)); size > smallResponse {
		if !s.pending.TryAcquire(size) { // don't wait: the body is already in memory
			return problemf(http.StatusServiceUnavailable, "too many large responses in progress; retry later")
		}
		defer s.pending.Release(size)
	}
	send(w, mediaJSON, status, body)
	return nil
}

// send writes body followed by a newline. It resets the write deadline, so the client gets the full
// writeTimeout however long the response took to build.
func send(w http.ResponseWriter, media string, status int, body []byte) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	w.Header().Set("Content-Type", media)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)+1))
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", retryAfter)
	}
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only if the client disconnected or timed out
	_, _ = io.WriteString(w, "\n")
}

// Causes of a 503 that are safe to show to clients.
var (
	errStarting = errors.New("the node is starting")
	errFull     = errors.New("too many concurrent requests; retry later")
)

// handlerFunc is an HTTP handler that can fail. If it returns an error other than errAborted, it must not
// have written anything.
type handlerFunc func(http.ResponseWriter, *http.Request) error

// reportErrors adapts serve to an http.Handler that turns errors into problem responses. It also logs the
// cause of server-side errors.
func (s *Server) reportErrors(serve handlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := s.faults.Attach(r.Context())
		err := catchPanic(serve, w, r.WithContext(ctx))
		if err == nil {
			return
		}
		if errors.Is(err, errAborted) {
			panic(http.ErrAbortHandler) // closes the connection without completing the response
		}
		problem := problemOf(err)
		unavailable := problem.Status == http.StatusServiceUnavailable
		clientGone := ctx.Err() != nil
		if unavailable && !clientGone && !errors.Is(err, errStarting) && !errors.Is(err, errLeft) {
			faultlog.Record(ctx, r.Pattern+": "+problem.Detail, err)
		}
		if unavailable && isEventSource(r) {
			askToReconnect(w, problem.Detail)
			return
		}
		sendProblem(w, problem)
	})
}

// catchPanic converts a panic into an error. Otherwise net/http would send no response and log a stack trace
// for every request.
func catchPanic(serve handlerFunc, w http.ResponseWriter, r *http.Request) (err error) {
	defer func() {
		cause := recover()
		if cause != nil {
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
	}()
	return serve(w, r)
}

// problemOf maps an error to the response that the client sees. Internal errors get a generic message.
func problemOf(err error) problemError {
	var p problemError
	switch {
	case errors.As(err, &p):
		return p
	case errors.Is(err, ErrNotFound):
		return problemf(http.StatusNotFound, "%s", err)
	case errors.Is(err, errStarting), errors.Is(err, errFull), errors.Is(err, errLeft):
		return problemf(http.StatusServiceUnavailable, "%s", err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return problemf(http.StatusServiceUnavailable, "request timed out after %s", requestTimeout)
	}
	return problemf(http.StatusServiceUnavailable, "request failed; see the node's log for details")
}

func sendProblem(w http.ResponseWriter, p problemError) {
	w.Header().Set("Cache-Control", "no-store")
	body, _ := json.Marshal(p) // can't fail for strings and a number
	send(w, mediaProblem, p.Status, body)
}

// problemError is an error response in the RFC 9457 problem details format.
type problemError struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`
	Halted bool   `json:"halted,omitempty"` // a halt explains why there is no latest price
}

func (p problemError) Error() string { return p.Detail }

func problemf(status int, format string, args ...any) problemError {
	return problemError{Title: http.StatusText(status), Status: status, Detail: fmt.Sprintf(format, args...)}
}
