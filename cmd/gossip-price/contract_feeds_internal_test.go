package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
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

// feeds describes each feed that `contract check --json` lists, by asking the feed itself.
func (c *testChain) feeds(dir, address string) string {
	c.t.Helper()
	var result struct{ Pairs []struct{ Feed string } }
	_, stdout, _ := gp(c.t, "", c.checkArgs(dir, address, "--json")...)
	c.check(json.Unmarshal([]byte(stdout), &result))
	var feeds []string
	for _, pair := range result.Pairs {
		if pair.Feed == "" {
			continue
		}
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
	expect(t, 0, "no feed…SHIB-USD  no price\nThe contract matches the roster", "", "", chain.checkArgs(dir, address)...) // read needs none
	expect(t, exitUsage, "", "BTC-ETH:18", "", feedsFor("all")...)
	for _, step := range []struct{ list, want string }{
		{"btc/usd", "BTC-USD:8"},
		{"SHIB-USD:18, ALL, BTC-ETH:0", "BTC-ETH:0 BTC-USD:8 ETH-USD:8 SHIB-USD:18"},
	} {
		chain.send(address, expect(t, exitFailure, "0x", "has no feed", "", feedsFor(step.list, "--data")...))
		expect(t, 0, "feed 0x…  BTC-USD", "", "", feedsFor(step.list)...)
		if got := chain.feeds(dir, address); got != step.want {
			t.Errorf("--feeds-for %s: feeds = %s, want %s", step.list, got, step.want)
		}
	}
	expect(t, 0, "matches the roster", "", "", feedsFor("all")...)

	expect(t, exitFailure, `8 decimals instead of 18…contract feed…"calls":[]`, "", "", feedsFor("ETH-USD:18", "--json")...)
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
	if got := chain.feeds(dir, address); got != "ETH-USD:8" {
		t.Errorf("feeds = %q, want ETH-USD:8", got)
	}
}

// nodeWithPrices returns the URL of a node that has signed these pairs and prices.
func nodeWithPrices(t *testing.T, prices map[string]string) string {
	t.Helper()
	var pairs []map[string]string
	for pair, price := range prices {
		pairs = append(pairs, map[string]string{"pair": pair, "price": price})
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"pairs": pairs})
	}))
	t.Cleanup(node.Close)
	return node.URL
}

// With 8 decimals, $0.000000019 would read 47% low.
func TestFeedGetsEnoughDecimalsOrTheCommandAsks(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithPairs(t, "TINY-USD,SHIB-USD,MILLI-USD,NEW-USD,ETH-USD")
	node := nodeWithPrices(t, map[string]string{"TINY-USD": "0.000000019", "SHIB-USD": "0.000009", "MILLI-USD": "0.001"})
	empty := chain.deploy(dir)
	full := chain.addFeeds(chain.deploy(dir), "TINY-USD", "SHIB-USD", "MILLI-USD", "NEW-USD", "ETH-USD")
	for _, c := range []struct{ pair, decimals, problem string }{
		{"TINY-USD", "", ""},
		{"TINY-USD", "8", "too few for TINY-USD at 0.000000019"},
		{"TINY-USD", "18", ""},
		{"SHIB-USD", "", "too few"},
		{"SHIB-USD", "8", ""},
		{"MILLI-USD", "", ""},
		{"NEW-USD", "", "has no price"},
		{"NEW-USD", "8", ""},
		{"ETH-USD", "", ""},
	} {
		list, view := c.pair, []string{"contract", "feed", full, "--pair", c.pair, "--rpc", chain.url, "--url", node}
		if c.decimals != "" {
			list, view = c.pair+":"+c.decimals, append(view, "--decimals", c.decimals)
		}
		check := chain.checkArgs(dir, empty, "--feeds-for", list, "--url", node)
		if c.problem != "" {
			expect(t, exitUsage, "", c.problem+"…"+c.pair+":18", "", check...)
			expect(t, exitUsage, "", c.problem+"…--decimals 18", "", view...)
			continue
		}
		want := cmp.Or(c.decimals, map[string]string{"TINY-USD": "18"}[c.pair], "8")
		expect(t, exitFailure, fmt.Sprintf("addFeed(%q, %s)", c.pair, want), "", "", check...)
		expect(t, 0, "0x", "with "+want+" decimals", "", view...)
	}
}

// A roster change or a revocation can be urgent, so a strict or slow provider must not hold it up for the pairs' sake.
func TestRosterCommandsDoNotDependOnReadingPairs(t *testing.T) {
	t.Parallel()
	selector := func(signature string) string { return hexutil.Encode(crypto.Keccak256([]byte(signature))[:4]) }
	chain := newTestChain(t)
	chain.failing = selector("status(string[])")
	dir := newOrgDir(t)
	address := chain.deploy(dir)
	expect(t, 0, "feeds and pauses were not checked…over the limit", "", "", chain.checkArgs(dir, address)...)
	expect(t, exitFailure, "", "over the limit", "", chain.checkArgs(dir, address, "--feeds-for", "all", "--data")...)
	expect(t, 0, "0x", "was not checked…over the limit", "", chain.pauseArgs("pause", address, "ETH-USD", dir)...)
}

func TestContractFeedDeploysOnlyForAPairWithAFeed(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	address := chain.addFeeds(chain.deploy(newOrgDir(t)), "BTC-ETH")
	node := nodeWithPrices(t, map[string]string{"BTC-ETH": "30"})
	args := func(pair string, more ...string) []string {
		return append([]string{"contract", "feed", address, "--pair", pair, "--url", node}, more...)
	}
	expect(t, exitUsage, "", "pass --decimals", "", args("BTC-ETH")...)
	feed := chain.createView(expect(t, 0, "0x", "BTC-ETH", "", args("btc/eth", "--decimals", "18")...))
	results := map[string]string{"description": "BTC-ETH", "decimals": "18", "gossipPrice": address}
	for function, want := range results {
		if got, err := chain.query("PriceFeed", feed, function); err != nil || fmt.Sprint(got[0]) != want {
			t.Errorf("%s() = %v (error: %v), want %s", function, got, err, want)
		}
	}
	expect(t, exitUsage, "", "check its spelling", "", args("ETH-UDS", "--decimals", "8")...)
	expect(t, exitFailure, "", "ETH-USD has no feed", "", args("ETH-USD", "--rpc", chain.url)...)
}

// A consumer that copies an address between chains must get the same pair, or no price.
func TestViewAddressCommitsToItsPairAndDecimals(t *testing.T) {
	t.Parallel()
	dir := newOrgDir(t)
	views := map[string]string{} // by address
	for _, order := range [][]string{{"ETH-USD 8", "BTC-USD 8", "ETH-USD 18"}, {"BTC-USD 8", "ETH-USD 18", "ETH-USD 8"}} {
		chain := newTestChain(t)
		contract := chain.addFeeds(chain.deploy(dir), "ETH-USD", "BTC-USD")
		for _, view := range order {
			pair, decimals, _ := strings.Cut(view, " ")
			args := []string{"contract", "feed", contract, "--pair", pair, "--decimals", decimals, "--rpc", chain.url}
			_, data, stderr := gp(t, "", args...)
			if _, err := chain.run(callArguments{Data: hexutil.MustDecode(strings.TrimSpace(data))}, false); err == nil {
				t.Errorf("%s can be deployed without the factory", view)
			}
			address := chain.createView(data)
			if other := cmp.Or(views[address], view); other != view || !strings.Contains(stderr, address) {
				t.Errorf("%s is at %s, as is %s, and the command said:\n%s", view, address, other, stderr)
			}
			views[address] = view
			expect(t, exitFailure, "", "already exists at "+address, "", args...)
		}
		chain.setCode(factory, nil)
		expect(t, exitFailure, "", "no CREATE2 factory", "", append(feedArgs(contract, chain.url), "--decimals", "6")...)
	}
	if len(views) != 3 {
		t.Errorf("got the views %v, want the same three on both chains", views)
	}
}
