package api

import (
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/rs/cors"
)

// logRequests wraps next to log each completed request at debug level.
func logRequests(log *slog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		if !log.Enabled(ctx, slog.LevelDebug) {
			next.ServeHTTP(w, r)
			return
		}
		start := time.Now()
		recorder := &statusWriter{ResponseWriter: w, status: http.StatusOK}
		defer func() { // deferred because an aborted response panics
			// Omit the query string, which may contain a reverse proxy's access token.
			log.DebugContext(ctx, "HTTP request",
				"method", fmt.Sprintf("%.16s", r.Method), "path", fmt.Sprintf("%.200s", r.URL.Path),
				"status", recorder.status, "from", r.RemoteAddr, "ms", time.Since(start).Milliseconds())
		}()
		next.ServeHTTP(recorder, r)
	})
}

// statusWriter records the response's status code.
type statusWriter struct {
	http.ResponseWriter
	status int
}

// WriteHeader implements http.ResponseWriter.
func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController flush and set deadlines.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// allowOrigins adds CORS headers for the given origins (Fetch standard, section 3.2). "*" allows any origin.
func allowOrigins(origins []string, h http.Handler) http.Handler {
	if len(origins) == 0 { // the library would allow every origin
		return h
	}
	return cors.New(cors.Options{
		AllowedOrigins: origins,
		AllowedMethods: []string{http.MethodGet, http.MethodHead},
		AllowedHeaders: []string{"*"}, // safe because no header grants extra access; a proxy may require Authorization
		ExposedHeaders: []string{"Retry-After"},
		MaxAge:         24 * 60 * 60, // seconds
	}).Handler(h)
}
