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
	maxPending  = 64 << 20 // bytes of all large answers that are being sent
	smallAnswer = 64 << 10 // bytes; an answer up to this size is always sent
)

// retryAfter is how many seconds a reader is asked to wait after a 503.
const retryAfter = "1"

// nonNil makes an empty list [] in JSON instead of null.
func nonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// statusOf returns the status code of an answer. Probes of /readyz read only the code.
func statusOf(answer any) int {
	if r, ok := answer.(Readiness); ok && !r.Ready {
		return http.StatusServiceUnavailable
	}
	return http.StatusOK
}

// sendJSON sends an answer, unless slow readers already hold too much memory.
func (s *Server) sendJSON(w http.ResponseWriter, status int, body []byte) error {
	if size := int64(len(body)); size > smallAnswer {
		if !s.pending.TryAcquire(size) { // waiting would hold the memory too
			return problemf(http.StatusServiceUnavailable, "too many large answers are under way")
		}
		defer s.pending.Release(size)
	}
	send(w, mediaJSON, status, body)
	return nil
}

// send writes a body and a newline. The reader gets the whole writeTimeout, however long the answer took.
func send(w http.ResponseWriter, media string, status int, body []byte) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	w.Header().Set("Content-Type", media)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)+1))
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", retryAfter)
	}
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only if the reader is gone or too slow
	_, _ = io.WriteString(w, "\n")
}

// Reasons for a 503 that readers may know.
var (
	errStarting = errors.New("the node is starting")
	errFull     = errors.New("too many requests are under way")
)

// fallible answers a request. If it returns an error but errCutOff, it has written nothing.
type fallible func(http.ResponseWriter, *http.Request) error

// reportErrors returns a handler that tells the reader about an error. If the server is at fault, it also
// logs the cause.
func (s *Server) reportErrors(serve fallible) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := s.faults.Attach(r.Context())
		err := catchPanic(serve, w, r.WithContext(ctx))
		if err == nil {
			return
		}
		if errors.Is(err, errCutOff) {
			panic(http.ErrAbortHandler) // net/http's way to close a connection without ending the answer
		}
		problem := problemOf(err)
		unavailable := problem.Status == http.StatusServiceUnavailable
		readerLeft := ctx.Err() != nil
		if unavailable && !readerLeft && !errors.Is(err, errStarting) {
			faultlog.Record(ctx, r.Pattern+": "+problem.Detail, err)
		}
		if unavailable && isEventSource(r) {
			askToReconnect(w, problem.Detail)
			return
		}
		sendProblem(w, problem)
	})
}

// catchPanic turns a panic into an error. net/http would send no answer, and log a stack for each request.
func catchPanic(serve fallible, w http.ResponseWriter, r *http.Request) (err error) {
	defer func() {
		cause := recover()
		if cause != nil {
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
	}()
	return serve(w, r)
}

// problemOf chooses what a reader learns of an error.
func problemOf(err error) problemError {
	var p problemError
	switch {
	case errors.As(err, &p):
		return p
	case errors.Is(err, ErrNotFound):
		return problemf(http.StatusNotFound, "%s", err)
	case errors.Is(err, errStarting), errors.Is(err, errFull):
		return problemf(http.StatusServiceUnavailable, "%s", err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return problemf(http.StatusServiceUnavailable, "the answer takes longer than %s", answerTimeout)
	}
	return problemf(http.StatusServiceUnavailable, "the node can't answer at present; its log has the cause")
}

func sendProblem(w http.ResponseWriter, p problemError) {
	w.Header().Set("Cache-Control", "no-store")
	body, _ := json.Marshal(p) // can't fail for strings and a number
	send(w, mediaProblem, p.Status, body)
}

// problemError is an answer that says what is wrong: problem details (RFC 9457).
type problemError struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`
}

func (p problemError) Error() string { return p.Detail }

// Is makes a 404 that the Client receives match ErrNotFound.
func (p problemError) Is(target error) bool {
	return target == ErrNotFound && p.Status == http.StatusNotFound
}

func problemf(status int, format string, args ...any) problemError {
	return problemError{Title: http.StatusText(status), Status: status, Detail: fmt.Sprintf(format, args...)}
}
