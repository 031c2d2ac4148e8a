package devnet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/devnet"
	"github.com/gossip-price/gossip-price/node/members"
)

// output is what a devnet has written so far.
type output struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}

// wait returns once the output has a text.
func (o *output) wait(t *testing.T, text string) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for !strings.Contains(o.String(), text) {
		select {
		case <-deadline:
			t.Fatalf("%q does not come:\n%s", text, o)
		case <-ticker.C:
		}
	}
}

// options returns those of a quick devnet on one recorded price.
func options(t *testing.T) (devnet.Options, *output) {
	t.Helper()
	folder, out := t.TempDir(), new(output)
	file := filepath.Join(folder, "one.csv")
	if err := os.WriteFile(file, []byte("time,close\n2026-01-01T00:00:00Z,2500.25\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return devnet.Options{
		Nodes: devnet.MinNodes, Interval: time.Second, Settle: time.Second, Flush: time.Second,
		Data: filepath.Join(folder, "net"), Pairs: "ETH-USD", Prices: file, API: "127.0.0.1:0", Program: "gp", Version: "v1",
		Out: out, Log: slog.New(slog.DiscardHandler),
	}, out
}

func TestRun(t *testing.T) {
	t.Parallel()
	o, out := options(t)
	o.Pairs = "btc/usd" // the only pair gets the prices of the file as they are
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- devnet.Run(ctx, o) }()
	out.wait(t, " price stored\n")
	var network members.Network
	client := api.NewClient(regexp.MustCompile(`http://\S+:\d+`).FindString(out.String()))
	if err := client.Get(ctx, "/v1/network", nil, &network); err != nil || network.Names[network.Self] != "node1" {
		t.Errorf("names %v: %v", network.Names, err)
	}
	// Another one on the same folder is refused, and harms nothing.
	other, said := options(t)
	other.Data, other.Nodes = o.Data, 5
	err := devnet.Run(t.Context(), other)
	if !errors.Is(err, global.ErrInUse) || strings.Contains(said.String(), "See them") {
		t.Errorf("a second devnet on the folder = %v, and says\n%s", err, said)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("Run = %v", err)
	}
	want := regexp.MustCompile(`^Status page: http://127\.0\.0\.1:\d+/ \(press Ctrl-C to stop\)
Demo mode: replaying recorded prices from .*\.
(\d\d:\d\d:\d\dZ  (BTC-USD 2500\.25  observed by [23], signed by 3  \(recorded, not live\)|\d+ prices? stored)
)+
Signed \d+ prices?: \d+ stored, \d+ pending until the next run\.
See them:     gp prices --network devnet --database sqlite:.*
Verify them:  gp prices --network devnet .* --all --json \| gp verify --signers .*/roster\.txt --quorum 3
$`)
	if !want.MatchString(out.String()) {
		t.Errorf("it says\n%s", out)
	}
	checkRows(t, o)
}

// checkRows verifies all rows by the addresses in roster.txt.
func checkRows(t *testing.T, o devnet.Options) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(o.Data, "roster.txt"))
	if err != nil || strings.Count(string(text), "\n") != o.Nodes {
		t.Fatalf("roster: %v\n%s", err, text)
	}
	prices, err := store.Open(t.Context(), "sqlite:"+filepath.Join(o.Data, "prices.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	page, err := prices.List(t.Context(), store.Query{Network: "devnet"})
	if err != nil || len(page.Rows) == 0 {
		t.Fatalf("%d rows: %v", len(page.Rows), err)
	}
	member := func(a signing.Address) bool { return strings.Contains(string(text), a.String()+" # node") }
	verifier := consensus.NewVerifier(member, 3)
	for i := range page.Rows {
		if err := verifier.Verify(&page.Rows[i]); err != nil {
			t.Errorf("row %s: %v", page.Rows[i].ID, err)
		}
	}
}

func TestRunEnds(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(o *devnet.Options)
		err    string
	}{
		"too few nodes":      {func(o *devnet.Options) { o.Nodes = 2 }, "--nodes must be between 3 and 32, got 2"},
		"too many nodes":     {func(o *devnet.Options) { o.Nodes = 33 }, "--nodes must be between 3 and 32, got 33"},
		"half a second":      {func(o *devnet.Options) { o.Flush = 1500 * time.Millisecond }, "--flush must be whole seconds between 1s and 1h, got 1.5s"},
		"no interval":        {func(o *devnet.Options) { o.Interval = 0 }, "--interval must be whole seconds between 1s and 1h, got 0s"},
		"too long":           {func(o *devnet.Options) { o.Settle = 2 * time.Hour }, "--settle must be whole seconds between 1s and 1h, got 2h0m0s"},
		"negative duration":  {func(o *devnet.Options) { o.Duration = -1 }, "--duration must not be negative, got -1ns"},
		"no pair":            {func(o *devnet.Options) { o.Pairs = "ETH-USD,," }, "--pairs"},
		"too many pairs":     {func(o *devnet.Options) { o.Pairs = "1001" }, "between 1 and 1000 pairs, got \"1001\""},
		"live made-up pairs": {func(o *devnet.Options) { o.Pairs, o.Prices = "2", "live" }, "synthetic pairs have no live prices"},
		"no recording":       {func(o *devnet.Options) { o.Prices = "nowhere.csv" }, "--prices must be auto, live or"},
		"address":            {func(o *devnet.Options) { o.API = "nowhere" }, "choose another address with --api"},
		"database":           {func(o *devnet.Options) { o.Database = "mysql://x" }, "open database"},
		"stopped at once":    {func(o *devnet.Options) { o.Duration = 1 }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, out := options(t)
			test.change(&o)
			err := devnet.Run(t.Context(), o)
			if (err == nil) != (test.err == "") || (err != nil && !strings.Contains(err.Error(), test.err)) {
				t.Errorf("Run = %v, want %q", err, test.err)
			}
			if strings.Contains(out.String(), "See them") {
				t.Errorf("a devnet that never ran ends with a summary:\n%s", out)
			}
		})
	}
}

// Of several wrong options the same one is named each time.
func TestFirstWrongOption(t *testing.T) {
	t.Parallel()
	for range 100 {
		err := devnet.Run(t.Context(), devnet.Options{Nodes: devnet.MinNodes})
		if err == nil || !strings.Contains(err.Error(), "--interval") {
			t.Fatalf("%v, want an error about --interval", err)
		}
	}
}

// Pairs are listed in the order in which they were given, and made-up prices are called so.
func TestMadeUpPairs(t *testing.T) {
	t.Parallel()
	o, out := options(t)
	o.Pairs = "SOL-USD,ETH-USD,BTC-USD"
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- devnet.Run(ctx, o) }()
	defer func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	out.wait(t, "Only ETH-USD is recorded. Prices for other pairs are synthetic.\n")
	out.wait(t, " prices stored\n")
	node := api.NewClient(regexp.MustCompile(`http://\S+:\d+`).FindString(out.String()))
	var answer api.Pairs
	if err := node.Get(ctx, "/v1/pairs", nil, &answer); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, pair := range answer.Pairs {
		got = append(got, fmt.Sprint(pair.Pair, " ", pair.MadeUp))
	}
	if strings.Join(got, ", ") != "SOL-USD true, ETH-USD false, BTC-USD true" {
		t.Errorf("pairs %q", got)
	}
	page, err := node.Candles(ctx, store.CandleQuery{Pair: "ETH-USD", Every: time.Hour})
	if err != nil || len(page.Candles) == 0 || page.Candles[0].TWAP.String() != "2500.25" {
		t.Errorf("candles %v, %v", page, err)
	}
}

// A devnet signs the pairs of a feeds file. Exchanges are replayed, and custom sources are live.
func TestFeeds(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"rate": 1.2}`))
	}))
	t.Cleanup(server.Close)
	o, out := options(t)
	o.Pairs, o.Feeds = "", filepath.Join(t.TempDir(), "feeds.yaml")
	write := func(source string) {
		text := "sources: {rate: {url: '" + server.URL + "', price: $.rate, pair: VETH-ETH}}\n" +
			"pairs: {VETH-USD: {sources: [" + source + "], threshold: 1%}}"
		if err := os.WriteFile(o.Feeds, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("rate")
	if err := devnet.Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), "feeds.yaml:2: pairs.VETH-USD.sources") {
		t.Errorf("with a missing conversion: %v", err)
	}
	write("rate:ETH")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- devnet.Run(ctx, o) }()
	defer func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	out.wait(t, "ignores the thresholds")
	out.wait(t, "VETH-USD 3000.3  observed by")
}
