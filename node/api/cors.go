package api

import (
	"net/http"
	"slices"
	"strings"
)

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
