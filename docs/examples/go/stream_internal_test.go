package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/client"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// mockNode is a transport that calls a handler.
type mockNode http.HandlerFunc

func (m mockNode) RoundTrip(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	m(response, r)
	return response.Result(), nil
}

// serve returns a node with a latest row, which may be empty, and with the rows of each stream. The last ones repeat.
// Without any, streams are forbidden.
func serve(latest string, streams ...[]string) mockNode {
	var mu sync.Mutex
	return func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		switch isStream := r.URL.Path == "/v1/stream"; {
		case !isStream && latest != "":
			fmt.Fprintf(w, `{"proof":%s}`, latest)
		case !isStream:
			w.WriteHeader(http.StatusNotFound)
		case len(streams) == 0:
			w.WriteHeader(http.StatusForbidden)
		default:
			for _, row := range streams[0] {
				fmt.Fprintf(w, "event: stored\ndata: %s\n\n", row)
			}
			streams = streams[min(1, len(streams)-1):]
		}
	}
}

// run follows a node for five minutes, and returns the whole prices that the command printed, and its log.
func run(t *testing.T, config client.Config, node mockNode) (prices, logged string, err error) {
	t.Helper()
	var out, logs strings.Builder
	logger := log.New(&logs, "", 0)
	config.HTTPClient = &http.Client{Transport: node}
	c, err := client.New("http://app:hunter2@node.invalid:9000", config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer time.AfterFunc(5*time.Minute, cancel).Stop()
	err = follow(ctx, c, "ETH-USD", &out, logger)
	return regexp.MustCompile(`ETH-USD (\d+)\S*, observed \S+ ago\n`).ReplaceAllString(out.String(), "$1 "), logs.String(), err
}

func TestFollow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		members := storetest.FixedNetwork(t, "acme", 3, 3)
		path := filepath.Join(t.TempDir(), "roster.txt")
		text := fmt.Appendf(nil, "%s # node1\n%s\n%s", members.Roster[0], members.Roster[1], members.Roster[2])
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		roster, err := readRoster([]string{path})
		if err != nil {
			t.Fatal(err)
		}
		row := func(age time.Duration, price int) string {
			round := consensus.Round(time.Now().Add(-age).Truncate(time.Minute).Unix())
			data, _ := json.Marshal(members.Certify(t, round, price).Row("acme", "ETH-USD"))
			return string(data)
		}
		afterForgery := func(old, forged string) func() mockNode {
			return func() mockNode {
				first, second := row(time.Minute, 3000), row(0, 4000)
				return serve("", []string{first, strings.Replace(second, old, forged, 1)}, []string{first, second})
			}
		}
		latestAged := func(age time.Duration) func() mockNode {
			return func() mockNode { return serve(row(age, 3000), nil) }
		}
		redirected := func() mockNode {
			target := serve(row(0, 3000), nil)
			return func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Port() == "9000" {
					http.Redirect(w, r, "http://node.invalid:9001"+r.URL.RequestURI(), http.StatusTemporaryRedirect)
				} else if r.Header.Get("Authorization") == "" {
					target(w, r)
				}
			}
		}
		down := func() mockNode {
			return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }
		}

		for _, c := range []struct {
			name           string
			maxAge         time.Duration
			node           func() mockNode
			prices, logged string
		}{
			{"forged price", time.Hour, afterForgery(`"price":"4`, `"price":"5`), "3000 4000 ", "id does not match"},
			{"forged network", time.Hour, afterForgery(`"acme"`, `"evil"`), "3000 4000 ", `"evil"`},
			{"expiry", 2 * time.Minute, latestAged(0), "3000 ", "stale…old…2m0s"},
			{"stale at the start", 2 * time.Minute, latestAged(3 * time.Minute), "", "stale…old…2m0s"},
			{"forbidden stream", time.Hour, func() mockNode { return serve(row(0, 3000)) }, "3000 ", "403"},
			{"redirect", time.Hour, redirected, "", "redirects to http://node.invalid:9001"},
			{"outage", time.Hour, down, "", "stale or missing…502"},
		} {
			prices, logged, err := run(t, client.Config{Network: "acme", Roster: roster, MaxAge: c.maxAge}, c.node())
			if prices != c.prices || !message.Mentions(logged, c.logged) || !errors.Is(err, context.Canceled) {
				t.Errorf("%s: printed %q, logged %.300q and returned %v; want %q, a log with %q, and no early end",
					c.name, prices, logged, err, c.prices, c.logged)
			}
		}

		prices, _, err := run(t, client.Config{Network: "other", Roster: roster, MaxAge: time.Hour}, latestAged(0)())
		if prices != "" || !errors.Is(err, client.ErrMismatch) || !message.Mentions(err.Error(), `"acme"…"other"`) {
			t.Errorf("wrong network: printed %q and returned %v, want only an error that names both networks", prices, err)
		}
	})
}
