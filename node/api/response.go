package api

import (
	"io"
	"net/http"
	"strconv"
	"time"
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
