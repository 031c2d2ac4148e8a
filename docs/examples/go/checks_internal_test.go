package main

import (
	"encoding/json"
	"errors"
	"log"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// lineWriter receives each line that a reader prints or logs.
type lineWriter chan string

func (w lineWriter) Write(line []byte) (int, error) {
	w <- string(line)
	return len(line), nil
}

// readerAndRow returns a reader, its output and log, and a valid row of the given age.
func readerAndRow(t *testing.T, maxAge, age time.Duration) (*reader, lineWriter, *consensus.Row) {
	t.Helper()
	network := storetest.FixedNetwork(t, "acme", 3, 3)
	round := consensus.Round(time.Now().Add(-age).Truncate(time.Minute).Unix())
	row := network.Certify(t, round, 3000).Row("acme", "ETH-USD")
	lines := make(lineWriter, 10)
	return &reader{
		pair: "ETH-USD", network: "acme", maxAge: maxAge, verifier: network.Policy.Verifier(),
		out: lines, log: log.New(lines, "", 0),
	}, lines, &row
}

func TestPriceOlderThanMaxAgeIsLoggedInsteadOfPrinted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			maxAge, age time.Duration
			want        string
		}{
			{2 * time.Minute, time.Minute, "ETH-USD 3000"},
			{2 * time.Minute, 3 * time.Minute, "ETH-USD…3m0s old…2m0s"},
			{defaultMaxAge, 11 * time.Minute, "ETH-USD 3000"},
			{defaultMaxAge, 24*time.Hour + time.Minute, "ETH-USD 3000"},
			{defaultMaxAge, 26 * time.Hour, "26h0m0s old"},
		} {
			r, lines, row := readerAndRow(t, c.maxAge, c.age)
			if err := r.print(row); err != nil {
				t.Fatal(err)
			}
			if got := <-lines; !message.Mentions(got, c.want) || len(lines) > 0 {
				t.Errorf("age %s, maximum %s: got %q and %d more lines, want only %q", c.age, c.maxAge, got, len(lines), c.want)
			}
		}
	})
}

func TestExpiryIsLoggedOnlyIfNoNewerPriceArrives(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, lines, older := readerAndRow(t, 2*time.Minute, time.Minute)
		_, _, newer := readerAndRow(t, 2*time.Minute, 0)
		if err := errors.Join(r.print(older), r.print(newer)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		if len(lines) != 3 {
			t.Fatalf("got %d lines, want two prices and one expiry", len(lines))
		}
		if got := <-lines + <-lines + <-lines; !strings.Contains(got, "2m0s old") {
			t.Errorf("got %q, want an expiry after 2m0s", got)
		}
	})
}

func TestWrongNetworkEndsTheRun(t *testing.T) {
	t.Parallel()
	r, _, row := readerAndRow(t, time.Hour, 0)
	r.network = "other"
	text, err := json.Marshal(row)
	if err != nil {
		t.Fatal(err)
	}
	for name, url := range map[string]string{
		"latest": serveNode(t, "", string(text)),
		"stream": serveNode(t, "event: stored\ndata: "+string(text)+"\n\n", ""),
	} {
		r.url = url
		if err := r.run(); !errors.Is(err, errWrongNetwork) || !message.Mentions(err.Error(), `"acme"…"other"`) {
			t.Errorf("%s: got error %v, want one that names both networks", name, err)
		}
	}
}
