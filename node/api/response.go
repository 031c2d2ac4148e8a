package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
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

// sendProblem answers with an error.
func sendProblem(w http.ResponseWriter, err error) {
	p := problemOf(err)
	w.Header().Set("Cache-Control", "no-store")
	if p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	body, _ := json.Marshal(p) // can't fail for strings and a number
	send(w, mediaProblem, p.Status, body)
}

// send writes a body and a newline. The reader gets the whole writeTimeout, however long the answer took.
func send(w http.ResponseWriter, media string, status int, body []byte) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	w.Header().Set("Content-Type", media)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)+1))
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only if the reader is gone or too slow
	_, _ = io.WriteString(w, "\n")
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

// problemOf chooses the status code for an error.
func problemOf(err error) problemError {
	var p problemError
	switch {
	case errors.As(err, &p):
		return p
	case errors.Is(err, ErrNotFound):
		return problemf(http.StatusNotFound, "%s", err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return problemf(http.StatusServiceUnavailable, "the answer takes longer than %s", answerTimeout)
	}
	return problemf(http.StatusInternalServerError, "%s", err)
}

func problemf(status int, format string, args ...any) problemError {
	return problemError{Title: http.StatusText(status), Status: status, Detail: fmt.Sprintf(format, args...)}
}
