package main

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// The Kubernetes manifest relies on the delay to keep a pod serving while its Service drops it.
func TestHealthcheckWaitsForTheDelay(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"status":"ok"}`))
	}))
	defer server.Close()
	const delay = 200 * time.Millisecond
	start := time.Now()
	expect(t, 0, "", "", "", "healthcheck", "--url", server.URL, "--delay", delay.String())
	if took := time.Since(start); took < delay {
		t.Errorf("healthcheck took %v, want at least %v", took, delay)
	}
}
