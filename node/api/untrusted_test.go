package api_test

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/test/message"
)

// clientOf returns a client for a server that sends the same compressed response to every request.
func clientOf(t *testing.T, status int, media, body string) *api.Client {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", media)
		w.Header().Set("Content-Encoding", "gzip")
		w.WriteHeader(status)
		zip, _ := gzip.NewWriterLevel(w, gzip.BestSpeed)
		_, _ = io.WriteString(zip, body)
		_ = zip.Close()
	}))
	t.Cleanup(server.Close)
	return api.NewClient(server.URL)
}

// A gateway's error must not read as an empty result, whatever its format and status.
func TestClientRejectsWhatIsNotTheNodesResponse(t *testing.T) {
	t.Parallel()
	const gateway = `{"message":"try later"}`
	for _, test := range []struct {
		status            int
		media, body, want string
	}{
		{http.StatusUnauthorized, "application/json", gateway, "HTTP 401…credentials"},
		{http.StatusNotFound, "application/json", gateway, "HTTP 404…check the URL"},
		{http.StatusBadGateway, "application/json", `{"prices":[]}`, "HTTP 502…retry"},
		{http.StatusServiceUnavailable, "application/json", gateway, "HTTP 503"},
		{http.StatusServiceUnavailable, "application/problem+json", `{"status":404,"detail":"busy"}`, "HTTP 503…busy"},
		{http.StatusPartialContent, "application/json", `{"prices":[]}`, "HTTP 206"},
		{http.StatusOK, "application/json", gateway, "check the URL"},
		{http.StatusOK, "application/json", "null", "check the URL"},
		{http.StatusOK, "text/html", "<html>", "check the URL"},
	} {
		client := clientOf(t, test.status, test.media, test.body)
		errs := map[string]error{"Follow": client.Follow(t.Context(), nil, nil)}
		for _, path := range []string{
			"/v1/prices", "/v1/prices/latest", "/v1/prices/0x12", "/v1/candles", "/v1/pairs", "/v1/halts", "/v1/roster",
			"/v1/rounds", "/v1/rounds/60", "/v1/network", "/v1/checks", "/v1/summary", "/healthz", "/readyz",
		} {
			errs[path] = client.Get(t.Context(), path, nil, new(struct{}))
		}
		for call, err := range errs {
			if !message.Mentions(fmt.Sprint(err), test.want) || errors.Is(err, api.ErrNotFound) {
				t.Errorf("%s with %d %s: got %v, want an error with %q that isn't ErrNotFound", call, test.status, test.body, err, test.want)
			}
		}
	}
}

func TestClientRejectsOversizedResponses(t *testing.T) {
	t.Parallel()
	text := func(size int) string { return `{"next":"` + strings.Repeat("a", size) + `"}` }
	list := func(values int) string { return `{"list":[` + strings.Repeat("{},", values) + "{}]}" }
	for _, test := range []struct{ path, body string }{
		{"/v1/prices", text(10 << 20)},
		{"/v1/prices", list(400_000)},
		{"/v1/roster", list(400_000)},
		{"/v1/prices/latest", text(32 << 10)},
		{"/v1/prices/latest", list(2000)},
		{"/v1/rounds", list(3_000_000)},
	} {
		err := clientOf(t, http.StatusOK, "application/json", test.body).Get(t.Context(), test.path, nil, new(struct{}))
		if err == nil || !strings.Contains(err.Error(), "too large") {
			t.Errorf("%s with %d bytes: got %v, want an error about the size", test.path, len(test.body), err)
		}
	}
}

func TestClientRejectsInvalidUTF8(t *testing.T) {
	t.Parallel()
	err := clientOf(t, http.StatusOK, "application/json", "{\"prices\":[\"\xff\"]}").Get(t.Context(), "/v1/prices", nil, new(api.Prices))
	if err == nil || !strings.Contains(err.Error(), "not a valid JSON object") {
		t.Errorf("got %v, want an error about the encoding", err)
	}
}

func TestClientAcceptsTheLargestResponsesOfANode(t *testing.T) {
	t.Parallel()
	const pairs, attempts = 1500, 4
	node := newFake(t)
	row := node.rows[0]
	row.SignData = slices.Repeat(row.SignData[:1], consensus.MaxSigners)
	row.Proof = make([]signing.Digest, 140) // fills the 16 KiB that the table allows
	observed := history.Observation{Prices: slices.Repeat([]history.ObservedPrice{{Pair: row.Pair, Price: row.Price}}, pairs)}
	attempt := history.Attempt{Observations: slices.Repeat([]history.Observation{observed}, consensus.MaxSigners)}
	for path, response := range map[string]any{
		"/v1/prices":        api.Prices{Prices: slices.Repeat([]api.Price{{Row: row}}, 500)},
		"/v1/prices/latest": api.Latest{Latest: history.LatestOf(&node.policy, row, time.Now())},
		"/v1/pairs":         api.Pairs{Pairs: make([]api.Pair, pairs)},
		"/v1/rounds/1":      history.Round{Attempts: slices.Repeat([]history.Attempt{attempt}, attempts)},
	} {
		body, err := json.Marshal(response)
		if err != nil {
			t.Fatal(err)
		}
		if err := clientOf(t, http.StatusOK, "application/json", string(body)).Get(t.Context(), path, nil, new(struct{})); err != nil {
			t.Errorf("%s with %d bytes: got %v, want no error", path, len(body), err)
		}
	}
}

func TestClientShortensTheServersTextInErrors(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("9", 20_000)
	for status, body := range map[int]string{
		http.StatusBadRequest: `{"detail":"` + long + `"}`,
		http.StatusOK:         `{"prices":[],"junk":` + long + `}`,
	} {
		err := clientOf(t, status, "application/json", body).Get(t.Context(), "/v1/prices", nil, new(api.Prices))
		if err == nil || len(err.Error()) > 2000 {
			t.Errorf("%d: got %.80v with %d bytes, want an error of at most 2000", status, err, len(fmt.Sprint(err)))
		}
	}
}

func TestClientRejectsOversizedHeaders(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Padding", strings.Repeat("a", 1<<20))
	}))
	defer server.Close()
	err := api.NewClient(server.URL).Get(t.Context(), "/healthz", nil, nil)
	if err == nil || !strings.Contains(err.Error(), "headers exceeded") {
		t.Errorf("got %v, want an error about the size of the headers", err)
	}
}

func TestClientFollowsRedirectsOnlyWithinTheNode(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		base, location string
		requests       int
		want           string // in the error
	}{
		{"http://node.test", "/moved", 2, "418"},
		{"http://node.test", "http://NODE.test:80/moved", 2, "418"},
		{"https://node.test:443", "https://node.test/moved", 2, "418"},
		{"http://node.test", "https://node.test/moved", 2, "418"},
		{"http://node.test:8080", "https://node.test:8443/moved", 2, "418"},
		{"http://node.test", "http://u:secret@other.test/moved", 1, "redirects to http://other.test; if you trust"},
		{"http://node.test", "https://sub.node.test/moved", 1, "redirects to https://sub.node.test;"},
		{"http://node.test", "http://node.test:81/moved", 1, "redirects to http://node.test:81;"},
		{"https://node.test", "https://node.test:8443/moved", 1, "redirects to https://node.test:8443;"},
		{"https://node.test", "http://node.test:443/moved", 1, "redirects to http://node.test:443;"},
		{"http://node.test", "/loop", 10, "HTTP 302, which redirects to http://node.test;"},
	} {
		client, requests := api.NewClient(test.base), 0
		client.SetTransport(func(r *http.Request) (*http.Response, error) {
			requests++
			w := httptest.NewRecorder()
			if r.URL.Path == "/moved" {
				w.WriteHeader(http.StatusTeapot)
			} else {
				http.Redirect(w, r, test.location, http.StatusFound)
			}
			return w.Result(), nil
		})
		for name, call := range map[string]func() error{
			"Get":    func() error { return client.Get(t.Context(), "/healthz", nil, nil) },
			"Follow": func() error { return client.Follow(t.Context(), nil, nil) },
		} {
			requests = 0
			if err := call(); err == nil || !strings.Contains(err.Error(), test.want) || requests != test.requests {
				t.Errorf("%s from %s to %s: got %v after %d requests, want %q after %d",
					name, test.base, test.location, err, requests, test.want, test.requests)
			}
		}
	}
}
