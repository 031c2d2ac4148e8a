package devnet_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/devnet"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/skip"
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

// wait blocks until the output contains text, as defined by message.Mentions.
func (o *output) wait(t *testing.T, text string) {
	t.Helper()
	deadline := time.After(90 * time.Second) // on a busy machine, starting four nodes can take 30 s
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for !message.Mentions(o.String(), text) {
		select {
		case <-deadline:
			t.Fatalf("want %q in the output within 90 s, got:\n%s", text, o)
		case <-ticker.C:
		}
	}
}

// client returns a client for the devnet's API.
func (o *output) client() *api.Client {
	return api.NewClient(regexp.MustCompile(`http://\S+:\d+`).FindString(o.String()))
}

// waitStored returns once the devnet has stored a price of the pair.
func (o *output) waitStored(t *testing.T, pair price.Pair) {
	t.Helper()
	o.wait(t, "nodes agree")
	cluster.Eventually(t, 30*time.Second, "a price is stored", func() bool {
		page, err := o.client().List(t.Context(), store.Query{Pair: pair})
		return err == nil && len(page.Rows) > 0
	})
}

// start runs a devnet until the test ends.
func start(t *testing.T, o devnet.Options) {
	t.Helper()
	ended := make(chan error, 1)
	go func() { ended <- devnet.Run(t.Context(), o) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Errorf("Run = %v, want nil", err)
		}
	})
}

// options returns the options for a fast devnet that replays a single price.
func options(t *testing.T) (devnet.Options, *output) {
	t.Helper()
	dir, out := t.TempDir(), new(output)
	file := filepath.Join(dir, "one.csv")
	if err := os.WriteFile(file, []byte("time,close\n2026-01-01T00:00:00Z,2500.25\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return devnet.Options{
		Nodes: devnet.MinNodes, Interval: time.Second, Settle: time.Second, Flush: time.Second,
		Data: filepath.Join(dir, "net"), Pairs: "ETH-USD", Prices: file, API: "127.0.0.1:0", Program: "gp", Version: "v1",
		Out: out, Log: slog.New(slog.DiscardHandler),
	}, out
}

func TestDevnetSignsStoresAndPrintsSummary(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	o, out := options(t)
	o.Pairs = "btc/usd" // a single pair gets the file's prices unscaled
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- devnet.Run(ctx, o) }()
	out.waitStored(t, "BTC-USD")
	var network members.Network
	if err := out.client().Get(ctx, "/v1/network", nil, &network); err != nil || network.Names[network.Self] != "node1" {
		t.Errorf("names = %v, %v; want this node to be node1", network.Names, err)
	}
	// A second devnet in the same directory is rejected, and doesn't disturb the first.
	other, otherOut := options(t)
	other.Data, other.Nodes = o.Data, 5
	err := devnet.Run(t.Context(), other)
	if !errors.Is(err, global.ErrInUse) || strings.Contains(otherOut.String(), "See them") {
		t.Errorf("second devnet in the directory: Run = %v with output\n%s\nwant ErrInUse and no summary", err, otherOut)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("Run = %v, want nil", err)
	}
	want := regexp.MustCompile(`^Status page: http://127\.0\.0\.1:\d+/ .*Ctrl-C.*
Demo mode.*recorded.*
(\d\d:\d\d:\d\dZ  (BTC-USD 2500\.25 \(not live\)  (3 of 3 nodes agree, safety margin 0|nodes are starting)|no price .*)
)+
Signed \d+ prices?: \d+ stored, \d+ pending.*
See them:     gp prices --network devnet --database sqlite:.*
Verify them:  gp prices --network devnet .* --all --json \| gp verify --signers .*/roster\.txt
$`)
	if !want.MatchString(out.String()) {
		t.Errorf("got the output\n%s\nwant a match for\n%s", out, want)
	}
	checkRows(t, o)
}

// checkRows verifies every row against the addresses in roster.txt.
func checkRows(t *testing.T, o devnet.Options) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(o.Data, "roster.txt"))
	if err != nil || strings.Count(string(text), "0x") != o.Nodes {
		t.Fatalf("got error %v and the roster\n%s\nwant %d members", err, text, o.Nodes)
	}
	prices, err := store.Open(t.Context(), "sqlite:"+filepath.Join(o.Data, "prices.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	page, err := prices.List(t.Context(), store.Query{Network: "devnet"})
	if err != nil || len(page.Rows) == 0 {
		t.Fatalf("got %d rows, %v; want at least one", len(page.Rows), err)
	}
	member := func(a signing.Address) bool { return strings.Contains(string(text), a.String()+" # node") }
	verifier := consensus.NewVerifier(member, 3)
	for i := range page.Rows {
		if err := verifier.Verify(&page.Rows[i]); err != nil {
			t.Errorf("Verify(row %s) = %v, want nil", page.Rows[i].ID, err)
		}
	}
}

// After each restart, the roster must require the new quorum and still accept the prices of earlier runs.
func TestRosterFollowsQuorumAcrossRestarts(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	o, _ := options(t)
	for _, nodes := range []int{5, 3, 5} {
		out := new(output)
		o.Nodes, o.Out = nodes, out
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- devnet.Run(ctx, o) }()
		out.waitStored(t, "ETH-USD")
		page, listErr := out.client().List(ctx, store.Query{})
		cancel()
		text, readErr := os.ReadFile(filepath.Join(o.Data, "roster.txt"))
		listed, parseErr := roster.Parse(bytes.NewReader(text), 0)
		if err := errors.Join(<-ended, listErr, readErr, parseErr); err != nil {
			t.Fatal(err)
		}
		if got, want := listed.At(time.Now().Add(time.Second)).Quorum, roster.SafeQuorum(nodes); got != want {
			t.Errorf("%d nodes: got quorum %d, want %d, in\n%s", nodes, got, want, text)
		}
		for _, row := range page.Rows {
			term := listed.At(row.Round().Start())
			if err := consensus.NewVerifier(term.Has, term.Quorum).Verify(&row); err != nil {
				t.Errorf("%d nodes: got %v for round %d, want a valid row under\n%s", nodes, err, row.Round(), text)
			}
		}
	}
}

func TestRunKeepsAnotherNetworksRoster(t *testing.T) {
	t.Parallel()
	const theirs = "quorum=1\n0x70997970C51812dc3A010C7d01b50e0d17dc79C8 # node1\n"
	o, _ := options(t)
	o.Data, o.Duration = t.TempDir(), 5*time.Second
	path := filepath.Join(o.Data, "roster.txt")
	if err := os.WriteFile(path, []byte(theirs), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := devnet.Run(t.Context(), o); !errors.Is(err, global.ErrUsage) || !strings.Contains(err.Error(), "--data") {
		t.Errorf("got %v, want a usage error that names --data", err)
	}
	text, _ := os.ReadFile(path)
	if files, _ := os.ReadDir(o.Data); string(text) != theirs || len(files) != 1 {
		t.Errorf("got the files %v and the roster\n%s\nwant only the original roster", files, text)
	}
}

func TestRunRejectsInvalidOptionsWithoutSummary(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(o *devnet.Options)
		err    string
	}{
		"too few nodes":        {func(o *devnet.Options) { o.Nodes = 2 }, "--nodes…3…32…got 2"},
		"too many nodes":       {func(o *devnet.Options) { o.Nodes = 33 }, "--nodes…3…32…got 33"},
		"half a second":        {func(o *devnet.Options) { o.Flush = 1500 * time.Millisecond }, "--flush…whole seconds…1s…1h…1.5s"},
		"no interval":          {func(o *devnet.Options) { o.Interval = 0 }, "--interval…whole seconds…1s…1h…0s"},
		"too long":             {func(o *devnet.Options) { o.Settle = 2 * time.Hour }, "--settle…whole seconds…1s…1h…2h0m0s"},
		"negative duration":    {func(o *devnet.Options) { o.Duration = -1 }, "--duration…negative…-1ns"},
		"no pair":              {func(o *devnet.Options) { o.Pairs = "ETH-USD,," }, "--pairs"},
		"too many pairs":       {func(o *devnet.Options) { o.Pairs = "1001" }, "1000…\"1001\""},
		"live made-up pairs":   {func(o *devnet.Options) { o.Pairs, o.Prices = "2", "live" }, "synthetic…live"},
		"no recording":         {func(o *devnet.Options) { o.Prices = "nowhere.csv" }, "--prices must be auto, live or"},
		"address":              {func(o *devnet.Options) { o.API = "nowhere" }, "address…--api"},
		"database":             {func(o *devnet.Options) { o.Database = "mysql://x" }, "open database"},
		"negative delay":       {func(o *devnet.Options) { o.FaultsAfter = -1 }, "--faults-after…negative"},
		"unknown culprit":      {func(o *devnet.Options) { o.Faults = faults{"node4": {Lie: 1}} }, "choose from: node1, node2, node3, coinbase,"},
		"unused exchange":      {func(o *devnet.Options) { o.Faults = faults{"binance": {Lie: 1}} }, `no node or exchange named "binance"`},
		"first node offline":   {func(o *devnet.Options) { o.Faults = faults{"node1": {Silent: true}} }, "node1 serves the status page"},
		"live faulty exchange": {func(o *devnet.Options) { o.Faults, o.Prices = faults{"kraken": {Lie: 1}}, "live" }, "needs recorded prices"},
		"unknown source":       {func(o *devnet.Options) { o.Settings = map[string]string{"GP_SOURCES": "nasdaq"} }, "GP_SOURCES"},
		"stopped at once":      {func(o *devnet.Options) { o.Duration = 1 }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, out := options(t)
			test.change(&o)
			err := devnet.Run(t.Context(), o)
			if (err == nil) != (test.err == "") || (err != nil && !message.Mentions(err.Error(), test.err)) {
				t.Errorf("Run = %v, want %q", err, test.err)
			}
			if strings.Contains(out.String(), "See them") {
				t.Errorf("want no summary from a devnet that never ran, got:\n%s", out)
			}
		})
	}
}

// If several options are invalid, the error always names the same one.
func TestRunNamesFirstInvalidOption(t *testing.T) {
	t.Parallel()
	for range 100 {
		err := devnet.Run(t.Context(), devnet.Options{Nodes: devnet.MinNodes})
		if err == nil || !strings.Contains(err.Error(), "--interval") {
			t.Fatalf("Run = %v, want an error about --interval", err)
		}
	}
}

func TestPairsKeepTheirOrderAndAreMarkedSynthetic(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	o, out := options(t)
	o.Pairs = "SOL-USD,ETH-USD,BTC-USD"
	ctx := t.Context()
	start(t, o)
	out.wait(t, "Only ETH-USD…synthetic")
	out.waitStored(t, "ETH-USD")
	node := out.client()
	var response api.Pairs
	if err := node.Get(ctx, "/v1/pairs", nil, &response); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, pair := range response.Pairs {
		got = append(got, fmt.Sprint(pair.Pair, " ", pair.MadeUp))
	}
	if strings.Join(got, ", ") != "SOL-USD true, ETH-USD false, BTC-USD true" {
		t.Errorf("got pairs %q, want SOL, ETH and BTC in that order, with only ETH not synthetic", got)
	}
	page, err := node.Candles(ctx, store.CandleQuery{Pair: "ETH-USD", Every: time.Hour})
	if err != nil || len(page.Candles) == 0 || page.Candles[0].TWAP.String() != "2500.25" {
		t.Errorf("Candles = %v, %v; want a TWAP of 2500.25", page, err)
	}
}

// A file supplies the prices of the only pair, unless its name says that they are for ETH-USD.
func TestRecordingAppliesToOnlyPairUnlessNamedETH(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ file, want string }{
		{"", `BTC-USD 2500\.25 `},
		{"../../global/source/eth-usd-coinbase-1m.csv", `(?s)other pairs are synthetic.*BTC-USD (9|10)\d{4}\b`},
	} {
		t.Run(test.want, func(t *testing.T) {
			t.Parallel()
			o, out := options(t)
			o.Pairs, o.Prices = "BTC-USD", cmp.Or(test.file, o.Prices)
			start(t, o)
			out.wait(t, "(not live)")
			if !regexp.MustCompile(test.want).MatchString(out.String()) {
				t.Errorf("output doesn't match %s:\n%s", test.want, out)
			}
		})
	}
}

// After a restart, the first line repeats the current round's price before any node has fetched one.
func TestPriceIsMarkedNotLiveAfterRestartWithinRound(t *testing.T) {
	t.Parallel()
	o, _ := options(t)
	o.Interval = 10 * time.Second
	for range 2 {
		out := new(output)
		o.Out = out
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- devnet.Run(ctx, o) }()
		out.wait(t, "ETH-USD 2500.25")
		stop()
		if err := <-ended; err != nil || !strings.Contains(out.String(), "ETH-USD 2500.25 (not live)") {
			t.Fatalf("want a price marked as not live, got error %v and:\n%s", err, out)
		}
	}
}

// A devnet with only custom sources is live, like one that reaches Coinbase.
func TestDevnetKeepsLiveAndRecordedPricesApart(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"usd": 1500}`))
	}))
	t.Cleanup(server.Close)
	recorded, _ := options(t)
	live := recorded
	live.Feeds = filepath.Join(t.TempDir(), "feeds.yaml")
	feeds := "sources: {api: {url: '" + server.URL + "', price: $.usd, pair: ETH-USD}}\npairs: {ETH-USD: {sources: [api]}}"
	if err := os.WriteFile(live.Feeds, []byte(feeds), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, o := range []devnet.Options{recorded, live, recorded} {
		out := new(output)
		o.Out = out
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- devnet.Run(ctx, o) }()
		out.waitStored(t, "ETH-USD")
		stop()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
	for pattern, want := range map[string]string{".": "2500.25", "recorded-*": "2500.25", "live-*": "1500"} {
		files, _ := filepath.Glob(filepath.Join(recorded.Data, pattern, "prices.db"))
		if len(files) != 1 {
			t.Fatalf("%s has the databases %q, want one", pattern, files)
		}
		prices, err := store.OpenReader(t.Context(), "sqlite:"+files[0])
		if err != nil {
			t.Fatal(err)
		}
		page, err := prices.List(t.Context(), store.Query{Network: "devnet"})
		isOther := func(row consensus.Row) bool { return row.Price.String() != want }
		if err = errors.Join(err, prices.Close()); err != nil || len(page.Rows) == 0 || slices.ContainsFunc(page.Rows, isOther) {
			t.Errorf("%s has the rows %v (error: %v), want only the price %s", pattern, page.Rows, err, want)
		}
	}
}

// Exchanges are replayed, and custom sources are live.
func TestDevnetSignsPairsOfFeedsFile(t *testing.T) {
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
		t.Errorf("missing conversion: Run = %v, want an error that names the line and the field", err)
	}
	write("rate:ETH")
	start(t, o)
	out.wait(t, "ignores the thresholds")
	out.wait(t, "VETH-USD 3000.3 ")
}

func TestDevnetAlsoSignsTheBaseOfAnAverage(t *testing.T) {
	t.Parallel()
	o, out := options(t)
	o.Pairs, o.Feeds = "", filepath.Join(t.TempDir(), "feeds.yaml")
	if err := os.WriteFile(o.Feeds, []byte("pairs: {AVG-USD: {average: ETH-USD, window: 8s}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	start(t, o)
	out.wait(t, "AVG-USD halted until its window fills")
	out.wait(t, "AVG-USD 2500.25 ")
}

type faults = map[string]source.Fault

func TestInjectedFaultIsNamedAndNeverSigned(t *testing.T) {
	t.Parallel()
	const signed = "ETH-USD 2500.25 (not live)  "
	for name, test := range map[string]struct {
		faults faults
		rule   string
		want   string
	}{
		"lying node":     {faults{"node4": {Lie: 50_000}}, "", signed + "3 of 4 nodes agree, safety margin 0  node4 is 5.00% too high\n"},
		"offline node":   {faults{"node2": {Silent: true}}, "", signed + "3 of 4 nodes agree, safety margin 0  node2 sent no price\n"},
		"lying exchange": {faults{"kraken": {Lie: -30_000}}, "", signed + "4 of 4 nodes agree, safety margin 1  kraken is 3.00% too low\n"},
		"lying primary":  {faults{"coinbase": {Lie: 30_000}}, "", "no price  0 of 4 nodes agree, 3 required  coinbase is 3.00% too high\n"},
		"median rule":    {faults{"coinbase": {Lie: 30_000}}, "median", signed + "4 of 4 nodes agree, safety margin 1  coinbase is 3.00% too high\n"},
		"tie":            {faults{"node1": {Lie: -50_000}, "node2": {Lie: -50_000}}, "", "no price  2 of 4 nodes agree, 3 required  no majority: 2375.2375 from node1 and node2 versus 2500.25 from node3 and node4\n"},
		"two faults": {
			faults{"node3": {Silent: true}, "node4": {Lie: 50_000}},
			"",
			"no price  2 of 4 nodes agree, 3 required  node3 sent no price, node4 is 5.00% too high\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name != "lying node" && name != "lying exchange" {
				skip.UnlessSlow(t)
			}
			o, out := options(t)
			o.Nodes, o.Faults, o.FaultsAfter = 4, test.faults, time.Second
			o.Settings = map[string]string{"GP_PRICERULE": test.rule}
			start(t, o)
			out.wait(t, test.want)
			text := out.String()
			if strings.Count(text, "ETH-USD") != strings.Count(text, signed) {
				t.Errorf("want only 2500.25 to be signed, got:\n%s", text)
			}
			rounds := regexp.MustCompile(`(?m)^\d\d:\d\d:\d\dZ`).FindAllString(text, -1)
			if len(slices.Compact(slices.Clone(rounds))) != len(rounds) {
				t.Errorf("want one line per round, got:\n%s", text)
			}
		})
	}
}

func TestLineShowsThatNodesAgreeOnlyWithinTheTolerance(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	o, out := options(t)
	o.Nodes, o.Faults = 4, faults{"node3": {Lie: 50_000}, "node4": {Lie: 50_000}}
	o.Settings = map[string]string{"GP_QUORUMTOLERANCE": "20%"}
	start(t, o)
	out.wait(t, "4 of 4 nodes agree within 20%, safety margin 1  no majority is close to the median, node3 is 5.00% too high")
}

func TestSettingsApplyOrAreReportedAsIgnored(t *testing.T) {
	t.Parallel()
	o, out := options(t)
	o.Settings = map[string]string{"GP_SOURCES": "kraken,gemini", "GP_NETWORK": "acme", "GP_PRIVATEKEY": "secret"}
	start(t, o)
	out.wait(t, "ignores GP_NETWORK, GP_PRIVATEKEY…gp devnet --help")
	out.wait(t, "3 of 3 nodes agree")
	var response json.RawMessage
	err := out.client().Get(t.Context(), "/v1/rounds", nil, &response)
	if text := string(response); err != nil || !strings.Contains(text, `"gemini"`) || strings.Contains(text, "coinbase") {
		t.Errorf("got error %v and rounds\n%s\nwant gemini but not coinbase", err, text)
	}
}

// With two sources, neither can be shown to be the wrong one.
func TestTwoDisagreeingSourcesAreBothNamed(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	o, out := options(t)
	o.Settings, o.Faults = map[string]string{"GP_SOURCES": "coinbase,kraken"}, faults{"kraken": {Lie: -30_000}}
	start(t, o)
	out.wait(t, "coinbase disagrees, kraken disagrees\n")
}
