package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	bytecode "github.com/ethereum/go-ethereum/core/vm/program"
)

// newWatchedDir returns a network's directory whose only source is a local server with a price of 4000. extra is added
// to the source's URL, and "/closed" halts it.
func newWatchedDir(t *testing.T, extra string) string {
	t.Helper()
	market := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"price": 4000, "closed": %t}`, r.URL.Path == "/closed")
	}))
	t.Cleanup(market.Close)
	dir := newOrgWithPairs(t, "ETH-USD\nGP_FEEDS=own.yaml")
	const file = "sources: {api: {url: '%s', pair: ETH-USD, price: $.price, halt_if: $.closed == true}}\npairs:\n  ETH-USD: {sources: [api]}\n"
	if err := os.WriteFile(filepath.Join(dir, "own.yaml"), fmt.Appendf(nil, file, market.URL+extra), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// constantFeed deploys a feed whose first word is both its decimals and its round ID.
func (c *testChain) constantFeed(usd int64, updatedAt time.Time) string {
	words := hexutil.MustDecode(fmt.Sprintf("0x%064x%064x%064x%064x%064x", 8, usd*1e8, 0, updatedAt.Unix(), 8))
	return c.create(hexutil.Encode(bytecode.New().ReturnViaCodeCopy(bytecode.New().ReturnData(words).Bytes()).Bytes()))
}

func TestWatchOnceJudgesAnyFeed(t *testing.T) {
	t.Parallel()
	chain, dir := newTestChain(t), newWatchedDir(t, "")
	args := func(feed, format string) []string {
		return []string{"watch", dir, "--rpc", chain.url, "--feed", "ETH-USD=" + feed, format}
	}
	good := chain.constantFeed(4010, time.Now())
	expect(t, 0, "ETH-USD…4010…4000…0.25%…ok", "", "", args(good, "--once")...)
	expect(t, 0, `"state":"ok"…"price":"4010"…"market":"4000"…1 feed within`, "", "", append(args(good, "--json"), "--feed", "eth/usd="+good)...)
	expect(t, exitFailure, "too old", "", "", args(chain.constantFeed(4000, time.Now().Add(-2*time.Hour)), "--once")...)
	expect(t, exitFailure, "no feed at that address", "", "", args(chainOwner, "--once")...)
	expect(t, exitUsage, "", "--contract", "", append(args(good, "--once"), "--owner", chainOwner)...)
	dir = newWatchedDir(t, "/closed")
	expect(t, exitFailure, "can't tell…last price is unknown", "", "", args(good, "--once")...)
}

func TestWatchOnceJudgesTheContract(t *testing.T) {
	t.Parallel()
	chain, dir := newTestChain(t), newWatchedDir(t, "")
	address := chain.deploy(newOrgDir(t))
	args := []string{"watch", dir, "--rpc", chain.url, "--contract", address, "--once"}
	expect(t, exitFailure, "the contract has no feed", "", "", args...)
	chain.addFeeds(address, "ETH-USD")
	expect(t, exitFailure, "the feed reverts", "", "", args...)
	expect(t, exitFailure, "differs from the roster", "", "", args...)
	expect(t, exitFailure, "expected owner "+address, "", "", append(args, "--owner", address)...)
}

func TestWatchKeepsSecrets(t *testing.T) {
	t.Parallel()
	gone := httptest.NewServer(nil)
	gone.Close()
	args := []string{"--rpc", gone.URL + "/secret-api-key", "--contract", chainOwner, "--once"}
	code, stdout, stderr := gp(t, "", append([]string{"watch", newWatchedDir(t, "")}, args...)...)
	if code != exitFailure || !strings.Contains(stdout, "can't tell") || strings.Contains(stdout+stderr, "secret-api-key") {
		t.Errorf("without an RPC: got exit code %d, %s and %s; want 1 and no evidence, without the key", code, stdout, stderr)
	}
	// The operators wrote the feeds file.
	expect(t, exitFailure, "", "FEED_PATH is unset", "", append([]string{"watch", newWatchedDir(t, "/?key=${PATH}")}, args...)...)
}

func TestWatchTakesSomePairsOfAFeedsFile(t *testing.T) {
	chain, dir := newTestChain(t), newWatchedDir(t, "")
	for name, more := range map[string]string{
		"network.env": "GP_PAIRS=ETH-USD,AVG-USD,BTC-USD\n", "own.yaml": "  AVG-USD: {average: ETH-USD, window: 1h}\n  BTC-USD: {}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(readFile(t, filepath.Join(dir, name))+more), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("GP_PAIRS", "AVG-USD")
	out := expect(t, exitFailure, "AVG-USD…no feed", "", "", "watch", dir, "--rpc", chain.url, "--contract", chain.deploy(newOrgDir(t)), "--once")
	if strings.Contains(out, "BTC-USD") {
		t.Errorf("got %s, want only AVG-USD", out)
	}
}

// One operator's nodes name their feeds file in their own settings, so network.env doesn't mention it.
func TestCommandsFindTheFeedsFileInTheDirectory(t *testing.T) {
	t.Parallel()
	chain, own, dir := newTestChain(t), newWatchedDir(t, ""), newOrgWithPairs(t, "ETH-USD,AVG-USD")
	file := readFile(t, filepath.Join(own, "own.yaml")) + "  AVG-USD: {average: ETH-USD, window: 1h}\n"
	if err := os.WriteFile(filepath.Join(dir, "feeds.yaml"), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "sources: api", "", "", "backtest", dir, exampleCrash, "--pair", "ETH-USD")
	expect(t, 0, "0x", "AVG-USD", "", "contract", "pause", dir, "--pair", "ETH-USD")
	if !t.Failed() { // without the file, the watcher would query the real exchanges
		expect(t, 0, "4000", "", "", "watch", dir, "--rpc", chain.url, "--feed", "ETH-USD="+chain.constantFeed(4010, time.Now()), "--once")
	}
}
