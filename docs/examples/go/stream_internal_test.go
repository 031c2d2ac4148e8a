package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/client"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// streams is a transport that responds to each request for the stream with the next rows. The last ones repeat.
type streams [][]consensus.Row

func (s *streams) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path != "/v1/stream" {
		return &http.Response{StatusCode: http.StatusNotFound, Body: http.NoBody}, nil
	}
	var events strings.Builder
	for _, row := range (*s)[0] {
		data, _ := json.Marshal(row)
		events.WriteString("event: stored\ndata: " + string(data) + "\n\n")
	}
	if len(*s) > 1 {
		*s = (*s)[1:]
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(events.String()))}, nil
}

// run follows a node for ten minutes, and returns what the command printed and logged.
func run(t *testing.T, members *storetest.Network, network string, node streams) (printed, logged string, err error) {
	t.Helper()
	roster, err := readRoster(spellings(members.Roster)["0x checksum"])
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.New("http://node.invalid:9000", client.Config{
		Network: network, Roster: roster, MaxAge: 2 * time.Minute, HTTPClient: &http.Client{Transport: &node},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer time.AfterFunc(10*time.Minute, cancel).Stop()
	var out, logs strings.Builder
	err = follow(ctx, c, "ETH-USD", &out, log.New(&logs, "", 0))
	return out.String(), logs.String(), err
}

func TestFollowOutlastsAForgedRowAndReportsExpiry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		members, now := storetest.FixedNetwork(t, "acme", 3, 3), consensus.Round(time.Now().Unix())
		first := members.Certify(t, now-60, 3000).Row("acme", "ETH-USD")
		second := members.Certify(t, now, 4000).Row("acme", "ETH-USD")
		forged := second
		forged.Price = first.Price
		printed, logged, err := run(t, members, "acme", streams{{first, forged}, {first, second}})
		if lines := strings.Split(strings.TrimSpace(printed), "\n"); len(lines) != 2 ||
			!message.Mentions(lines[0], "ETH-USD 3000.01, observed…ago") || !message.Mentions(lines[1], "ETH-USD 4000.01, observed…ago") {
			t.Errorf("printed %q, want 3000.01 and then 4000.01", printed)
		}
		if !strings.Contains(logged, "id does not match") || !strings.Contains(logged, "stale") || !errors.Is(err, context.Canceled) {
			t.Errorf("logged %q and returned %v, want the forgery and the expiry logged, and no early end", logged, err)
		}
	})
}

func TestWrongNetworkEndsTheRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		members := storetest.FixedNetwork(t, "acme", 3, 3)
		row := members.Certify(t, consensus.Round(time.Now().Unix()), 3000).Row("acme", "ETH-USD")
		printed, _, err := run(t, members, "other", streams{{row}})
		if printed != "" || !errors.Is(err, client.ErrMismatch) || !message.Mentions(err.Error(), `"acme"…"other"`) {
			t.Errorf("printed %q and returned %v, want only an error that names both networks", printed, err)
		}
	})
}
