package api_test

import (
	"compress/gzip"
	"encoding/json"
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
	"github.com/gossip-price/gossip-price/node/history"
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
	err := clientOf(t, http.StatusOK, "application/json", "{\"source\":\"\xff\"}").Get(t.Context(), "/v1/prices", nil, new(api.Prices))
	if err == nil || !strings.Contains(err.Error(), "invalid UTF-8") {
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
	for media, body := range map[string]string{
		"application/problem+json": `{"detail":"` + long + `"}`,
		"application/json":         `{"junk":` + long + `}`,
	} {
		err := clientOf(t, http.StatusBadRequest, media, body).Get(t.Context(), "/v1/prices", nil, new(api.Prices))
		if err == nil || len(err.Error()) > 2000 {
			t.Errorf("%s: got %.80v with %d bytes, want an error of at most 2000", media, err, len(fmt.Sprint(err)))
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
		{"http://node.test", "/loop", 10, "redirects 10 times"},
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
