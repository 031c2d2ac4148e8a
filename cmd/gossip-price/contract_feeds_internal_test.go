package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"
)

// newOrgWithPairs returns the directory of a network that signs the given pairs.
func newOrgWithPairs(t *testing.T, pairs string) string {
	t.Helper()
	dir := newOrgDir(t)
	file := filepath.Join(dir, "network.env")
	if err := os.WriteFile(file, []byte(readFile(t, file)+"GP_PAIRS="+pairs+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// linkedFeeds describes each feed that `contract check --json` lists, by asking the feed itself.
func (c *testChain) linkedFeeds(dir, address string) string {
	c.t.Helper()
	var result struct{ Pairs []struct{ Feed string } }
	_, stdout, _ := gp(c.t, "", c.checkArgs(dir, address, "--json")...)
	c.check(json.Unmarshal([]byte(stdout), &result))
	var feeds []string
	for _, pair := range result.Pairs {
		description, err := c.query("PriceFeed", pair.Feed, "description")
		c.check(err)
		decimals, err := c.query("PriceFeed", pair.Feed, "decimals")
		c.check(err)
		feeds = append(feeds, fmt.Sprint(description[0], ":", decimals[0]))
	}
	return strings.Join(feeds, " ")
}

func TestContractCheckAddsTheMissingFeeds(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithPairs(t, "ETH-USD,BTC-ETH,SHIB-USD,BTC-USD")
	address := chain.deploy(dir)
	feedsFor := func(list string, flags ...string) []string {
		return chain.checkArgs(dir, address, append(flags, "--feeds-for", list)...)
	}
	expect(t, 0, "matches the roster", "", "", chain.checkArgs(dir, address)...) // feeds are optional
	expect(t, exitUsage, "", "BTC-ETH:18", "", feedsFor("all")...)
	for _, step := range []struct{ list, want string }{
		{"btc/usd", "BTC-USD:8"},
		{"SHIB-USD:18, ALL, BTC-ETH:0", "BTC-ETH:0 BTC-USD:8 ETH-USD:8 SHIB-USD:18"},
	} {
		chain.send(address, expect(t, exitFailure, "0x", "has no linked feed", "", feedsFor(step.list, "--data")...))
		expect(t, 0, "feed 0x…  BTC-USD", "", "", feedsFor(step.list)...)
		if got := chain.linkedFeeds(dir, address); got != step.want {
			t.Errorf("--feeds-for %s: feeds = %s, want %s", step.list, got, step.want)
		}
	}
	expect(t, 0, "matches the roster", "", "", feedsFor("all")...)

	// Consumers may be using the existing feed, so a script must not replace it.
	expect(t, exitFailure, "addFeed(\"ETH-USD\", 18)\n…\n…unlinks", "", "", feedsFor("ETH-USD:18")...)
	if _, data, _ := gp(t, "", feedsFor("ETH-USD:18", "--data")...); data != "" {
		t.Errorf("--data printed %q for a feed with other decimals, want nothing", data)
	}
}

func TestContractCheckAddsFeedsWhileARosterCallMustWait(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgDir(t)
	address := chain.deploy(dir)
	changeOrg(t, dir, "--quorum 4 --at +48h")
	changeOrg(t, dir, "--add a --remove node1 --at +9600h") // more than a year ahead
	args := chain.checkArgs(dir, address, "--feeds-for", "all")
	expect(t, exitFailure, "2. Send at once:\n…addFeed(…\n…\n3. Send after", "", "", args...)
	chain.send(address, expect(t, exitFailure, "0x", "", "", append(args, "--data")...))
	if got := chain.linkedFeeds(dir, address); got != "ETH-USD:8" {
		t.Errorf("feeds = %q, want ETH-USD:8", got)
	}
}

func TestContractCheckOffersNoLinkedFeedToAReleasedContract(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgDir(t)
	address := chain.deployRelease("0609fee", dir)
	expect(t, 0, "matches the roster", "", "", chain.checkArgs(dir, address)...)
	args := chain.checkArgs(dir, address, "--feeds-for", "all", "--json")
	expect(t, exitFailure, `can't link feeds…contract feed…"calls":[]`, "", "", args...)
}

// A roster change or a revocation can be urgent, so a strict or slow provider must not hold it up for the pairs' sake.
func TestRosterCommandsDoNotDependOnReadingPairs(t *testing.T) {
	t.Parallel()
	selector := func(signature string) string { return hexutil.Encode(crypto.Keccak256([]byte(signature))[:4]) }
	chain := newTestChain(t)
	chain.failing = selector("status(string[])")
	dir := newOrgDir(t)
	expect(t, 0, "matches the roster", "", "", chain.checkArgs(dir, chain.deployRelease("0609fee", dir))...)
	if slices.Contains(chain.calls, selector("newest(string[])")) {
		t.Error("contract check read the prices of a contract that has no feeds or pauses")
	}
	address := chain.deploy(dir)
	expect(t, 0, "feeds and pauses were not checked…over the limit", "", "", chain.checkArgs(dir, address)...)
	expect(t, exitFailure, "", "over the limit", "", chain.checkArgs(dir, address, "--feeds-for", "all", "--data")...)
	expect(t, 0, "0x", "was not checked…over the limit", "", chain.pauseArgs("pause", address, "ETH-USD", dir)...)
}

func TestContractFeedDeploysOnlyForASignedPair(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	address := chain.deploy(newOrgDir(t))
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"pairs":[{"pair":"BTC-ETH"}]}`)
	}))
	args := func(pair string, more ...string) []string {
		return append([]string{"contract", "feed", address, "--pair", pair, "--rpc", chain.url, "--url", node.URL}, more...)
	}
	expect(t, exitUsage, "", "--decimals is required", "", args("BTC-ETH")...)
	feed := chain.create(expect(t, 0, "0x", "BTC-ETH", "", args("btc/eth", "--decimals", "18")...))
	results := map[string]string{"description": "BTC-ETH", "decimals": "18", "gossipPrice": address}
	for function, want := range results {
		if got, err := chain.query("PriceFeed", feed, function); err != nil || fmt.Sprint(got[0]) != want {
			t.Errorf("%s() = %v (error: %v), want %s", function, got, err, want)
		}
	}
	expect(t, exitUsage, "", "doesn't sign ETH-UDS", "", args("ETH-UDS")...)
	node.Close()
	expect(t, exitUsage, "", "set GP_PAIRS", "", args("BTC-ETH")...)
}
