package main

import (
	"os"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
)

const navFeeds = `sources:
  fund:
    url: https://api.example.com/nav/{base}?key=${FUND_KEY}
    headers: {Authorization: "Bearer ${FUND_TOKEN}"}
    price: $.data.nav
  backup:
    url: http://backup.example:8080/{base}
    headers: {Host: tenant.example}
    price: $.data.bid_nav
  vault:
    rpc: ${ETH_RPC}
    chain_id: 1
    contract: "0xae78736Cd615f374D3085123A210448E74Fc6393"
    call: getExchangeRate()
    decimals: 18
    pair: ACME-USD
pairs:
  ACME-USD: {sources: [fund]}
`

// acmeFeeds is navFeeds for a network that also signs pairs from the exchanges.
const acmeFeeds = navFeeds + "  ETH-USD: {sources: [kraken]}\n  BTC-USD: {sources: [kraken]}\n"

const navSecrets = " --set FEED_FUND_KEY=k --set FEED_FUND_TOKEN=t --set FEED_ETH_RPC=http://rpc.example"

// newFund creates the network "fund", which shares navFeeds, and enters alpha's directory.
func newFund(t *testing.T) *consortiumTest {
	t.Helper()
	c := newConsortium(t)
	c.write("nav.yaml", strings.ReplaceAll(navFeeds, "\n", "\r\n"))
	c.run(0, "Fingerprint", "org new fund --members members.txt --feeds nav.yaml --set GP_PAIRS=ACME-USD --member "+c.lines["delta"])
	c.enter("alpha")
	return c
}

// loadSettings loads the settings of a node that runs under systemd.
func (c *consortiumTest) loadSettings() config.Config {
	c.Helper()
	c.setSettings()
	cfg, err := config.Load()
	if err != nil {
		c.Fatal(err)
	}
	return cfg
}

func (c *consortiumTest) setSettings() {
	c.Helper()
	for line := range strings.Lines(c.read("accepted/network.env") + c.read("node.env")) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			c.Setenv(name, value)
		}
	}
}

func (c *consortiumTest) wantText(text string, parts ...string) {
	c.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			c.Errorf("want %q in:\n%s", part, text)
		}
	}
}

// These scenarios change the working directory, so they run one after the other.
func TestOrgJoinManagesASharedFeedsFile(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, test := range map[string]func(*consortiumTest){
		"is reviewed and installed":            feedsAreReviewedAndInstalled,
		"changes only when accepted":           feedsChangeOnlyWhenAccepted,
		"can be replaced by an operator's own": feedsCanBeReplacedLocally,
		"can be added to a running network":    feedsCanBeAddedLater,
		"is checked against the settings":      feedsAreCheckedAgainstSettings,
		"can't hide where secrets go":          feedsCannotHideHosts,
		"never removes an operator's own":      ownFeedsAreKept,
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("GP_FEEDS", "")
			test(newFund(t))
		})
	}
}

func feedsAreReviewedAndInstalled(c *consortiumTest) {
	c.wantText(c.run(0, "", "org join ../fund --systemd --set GP_SOURCES=fund --set FEED_FUND_KEY=k --set FUND_TOKEN=t"),
		"host      https://api.example.com receives FEED_FUND_KEY, FEED_FUND_TOKEN\n",
		"host      http://backup.example:8080 receives no secret\n",
		"host      tenant.example receives no secret\n",
		"host      ${ETH_RPC} receives FEED_ETH_RPC\n",
		"      price: $.data.nav\n",
		"secrets to node.env: FEED_ETH_RPC, FEED_FUND_TOKEN.")
	c.write("node.env", c.read("node.env")+"FEED_FUND_TOKEN=t\nFEED_ETH_RPC=http://rpc.example\n")
	if out := c.run(0, "Nothing has changed", "org join ../fund"); strings.Contains(out, "WARNING") {
		c.Errorf("want no warning in:\n%s", out)
	}
	if cfg := c.loadSettings(); !strings.HasSuffix(cfg.FeedsFile, "/alpha/accepted/feeds.yaml") || c.read(cfg.FeedsFile) != navFeeds {
		c.Errorf("the node reads %s, want the shared file in accepted", cfg.FeedsFile)
	}
}

func feedsChangeOnlyWhenAccepted(c *consortiumTest) {
	before := fingerprintIn(c.run(0, "", "org join ../fund"+navSecrets))
	// Two lines trade places, so a diff that ignores their order would be empty.
	swapped := strings.NewReplacer("$.data.nav", "$.data.bid_nav", "$.data.bid_nav", "$.data.nav").Replace(navFeeds)
	c.write("../fund/feeds.yaml", swapped)
	review := c.run(exitFailure, "not been accepted", "org join ../fund")
	c.wantText(review, "\n-    price: $.data.nav\n", "\n+    price: $.data.nav\n")
	c.run(exitFailure, "is not the fingerprint", "org join ../fund --accept "+before)
	if got := c.read("accepted/feeds.yaml"); got != navFeeds {
		c.Errorf("before accepting, got:\n%s\nwant the original file", got)
	}
	c.run(0, "--force-recreate", "org join ../fund --accept "+fingerprintIn(review))
	if got := c.read("accepted/feeds.yaml"); got != swapped {
		c.Errorf("after accepting, got:\n%s\nwant:\n%s", got, swapped)
	}
	changed := fingerprintIn(c.run(0, "", "org change ../fund --quorum 4 --at +1h"))
	c.run(0, "without a restart", "org join ../fund --accept "+changed)
}

func feedsCanBeReplacedLocally(c *consortiumTest) {
	c.write("own.yaml", "pairs:\n  ACME-USD: {sources: [kraken]}\n")
	c.run(0, "only…feeds file…GP_FEEDS", "org join ../fund --systemd --set GP_FEEDS=own.yaml")
	if got := c.loadSettings(); got.FeedsFile != "own.yaml" || got.SharedFeeds {
		c.Errorf("the node reads %s (shared: %t), want own.yaml", got.FeedsFile, got.SharedFeeds)
	}
}

// The accepted directory is mounted in the container, so it is an obvious place for the operator's own file.
func ownFeedsAreKept(c *consortiumTest) {
	const own = "pairs:\n  ETH-USD: {sources: [kraken]}\n"
	fingerprint := fingerprintIn(c.run(0, "", "org join ../acme"))
	c.write("accepted/feeds.yaml", own)
	c.run(0, "Already installed", "org join ../acme --accept "+fingerprint)

	c.write("../acme/feeds.yaml", acmeFeeds)
	c.write("../acme/network.env", c.read("../acme/network.env")+"GP_SHAREDFEEDS=true\n")
	accept := "org join ../acme --accept " + fingerprintIn(c.run(exitFailure, "", "org join ../acme"))
	c.run(exitUsage, "accepted/feeds.yaml…move", accept)
	if got := c.read("accepted/feeds.yaml"); got != own {
		c.Errorf("got:\n%s\nwant the operator's own file", got)
	}
	c.write("accepted/feeds.yaml", acmeFeeds) // as after an interrupted update
	c.run(0, "Installed", accept)
}

func feedsCanBeAddedLater(c *consortiumTest) {
	before := fingerprintIn(c.run(0, "", "org join ../acme --systemd"+navSecrets))
	c.write("../acme/feeds.yaml", acmeFeeds)
	c.wantText(c.run(0, "Nothing has changed", "org join ../acme"), before, "doesn't cover", "GP_SHAREDFEEDS=true")
	c.write("../acme/network.env", c.read("../acme/network.env")+"GP_SHAREDFEEDS=true\n")
	review := c.run(exitFailure, "+ host      https://api.example.com receives FEED_FUND_KEY", "org join ../acme")
	c.run(0, "restart", "org join ../acme --accept "+fingerprintIn(review))
	if got := c.loadSettings().Feeds.Pairs(); len(got) != 3 {
		c.Errorf("the node's feeds file has the pairs %v, want ACME-USD, ETH-USD and BTC-USD", got)
	}
}

func feedsAreCheckedAgainstSettings(c *consortiumTest) {
	c.run(0, "", "org join ../fund --set GP_SOURCES=backup"+navSecrets)
	c.write("../fund/feeds.yaml", strings.Replace(navFeeds, "backup:", "spare:", 1)+"  NEW-USD: {sources: [kraken]}\n")
	c.wantText(c.run(exitFailure, "", "org join ../fund"), "unknown source backup", "WARNING: feeds.yaml: NEW-USD is unused")

	// An update was interrupted after this file, which needs a setting that hasn't been installed.
	c.write("accepted/feeds.yaml", navFeeds+"  NEW-USD: {sources: [kraken], threshold: 1%}\n")
	c.write("../fund/network.env", strings.Replace(c.read("../fund/network.env"), "GP_SHAREDFEEDS=true\n", "", 1))
	c.run(0, "Installed", "org join ../fund --accept "+fingerprintIn(c.run(exitFailure, "", "org join ../fund")))
	c.wantFiles("accepted/*", "accepted/fingerprint.txt accepted/network.env accepted/roster.txt")
}

func feedsCannotHideHosts(c *consortiumTest) {
	for replacement, want := range map[string]string{
		"https://other.example${PATH}@api.example.com": "must see which host",
		"https://api.example.com{base}":                "must see which host",
		"https://api.ex\u0430mple.com":                 "must see which host",
		"https://a.example/{base} #\u2028    body: x":  "feeds.yaml:3: remove the invisible character",
		"https://api.example.com/${GP_PRIVATEKEY}":     "feeds.yaml:3: sources.fund.url: GP_PRIVATEKEY is reserved",
	} {
		c.write("../fund/feeds.yaml", strings.Replace(navFeeds, "https://api.example.com", replacement, 1))
		c.run(exitFailure, want, "org join ../fund")
	}
	if err := os.Remove("../fund/feeds.yaml"); err != nil {
		c.Fatal(err)
	}
	c.run(exitFailure, "feeds.yaml is missing", "org join ../fund")
	c.wantFiles("*", "node.key")
}

// However another member's file is installed, it can't read a variable that the node has for another purpose.
func TestMemberFeedsReadOnlyVariablesSetAside(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, test := range map[string]struct{ network, feeds, roster string }{
		"shared":                    {"../fund", "", "accepted"},
		"shared and in GP_FEEDS":    {"../fund", "../nav.yaml", "accepted"},
		"only in GP_FEEDS":          {"../acme", "../nav.yaml", "accepted"},
		"from the public directory": {"../acme", "../fund/feeds.yaml", "../acme"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newFund(t)
			c.run(0, "", "org join --systemd "+test.network)
			c.setSettings()
			t.Setenv("GP_FEEDS", test.feeds)
			t.Setenv("GP_PAIRS", "ACME-USD")
			t.Setenv("GP_SIGNERS", test.roster+"/roster.txt")
			c.write("other.txt", "other\n")
			t.Setenv("FUND_KEY", "other")
			t.Setenv("FUND_TOKEN_FILE", "other.txt")
			t.Setenv("FEED_ETH_RPC", "http://rpc.example")
			c.wantText(c.run(exitFailure, "FEED_FUND_KEY is unset…node.env", "config"), "FEED_FUND_TOKEN is unset")

			c.write("token.txt", "token\n")
			t.Setenv("FEED_FUND_KEY", "key")
			t.Setenv("FEED_FUND_TOKEN_FILE", "token.txt")
			cfg, err := config.Load()
			if err != nil {
				t.Fatal(err)
			}
			r, err := cfg.Feeds.Source("fund").Request()
			const want = "https://api.example.com/nav/{base}?key=key Bearer token"
			if got := r.URL + " " + r.Header.Get("Authorization"); err != nil || got != want {
				t.Errorf("got the request %q (error: %v), want %q", got, err, want)
			}
		})
	}
}

func TestJoinMountsTheNodesLocalFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	c := newConsortium(t)
	const set = " --set FEED_FUND_TOKEN_FILE=../token.txt --set GP_FEEDS=/only/in/the/container.yaml"
	c.enter("gamma") // releases accept a file that is created later
	c.run(0, "WARNING: FEED_FUND_TOKEN_FILE…node.env…exist", "org join ../acme"+set)
	c.enter("alpha")
	c.write("../token.txt", "secret\n")
	c.write("token.txt", "another secret\n")
	c.run(0, "", "org join ../acme --set RPC_FILE=token.txt"+set)
	compose := c.read("docker-compose.yaml")
	c.wantText(compose, "- ./../token.txt:/token.txt:ro ", "- ./token.txt:/data/token.txt:ro ")
	if strings.Contains(compose, "container.yaml") {
		t.Errorf("want no mount for a file that doesn't exist on the host:\n%s", compose)
	}
	c.enter("beta")
	c.run(0, "WARNING: GP_NETWORKKEY_FILE", "org join ../acme --systemd --set GP_NETWORKKEY_FILE=later.txt"+set)
	c.wantText(c.read("gossip-price-acme.service"), "\nWorkingDirectory="+c.root+"/beta\n", "\nBindReadOnlyPaths="+c.root+"/token.txt\n")
}

func TestJoinKeepsTheAPIOffThePeerPort(t *testing.T) {
	t.Chdir(t.TempDir())
	c := newConsortium(t)
	c.run(0, "", "org new other --members members.txt --member "+c.keygen("zeta", "zeta.example:9000"))
	c.enter("zeta")
	c.run(exitUsage, "can't both use port 9000", "org join ../other")
	c.run(exitUsage, "can't both use port 9000", "org join ../other --systemd")
	c.run(0, "", "org join ../other --set GP_APIADDR=127.0.0.1:9001")
	c.wantText(c.read("docker-compose.yaml"), `GP_APIADDR: "0.0.0.0:9001"`, `"127.0.0.1:9001:9001"`, `"9000:9000" # other members`)
}

func TestReviewWarnsOfAnUndoneRemovalAndANewInterval(t *testing.T) {
	t.Chdir(t.TempDir())
	c := newConsortium(t)
	outdated := c.read("acme/roster.txt")
	c.run(0, "", "org change acme --remove beta --at +1h --add "+c.keygen("zeta", "zeta.example"))
	c.enter("alpha")
	c.run(0, "", "org join ../acme")
	c.run(0, "", "org change ../acme --remove gamma --at +2h")
	if out := c.run(exitFailure, "", "org join ../acme"); strings.Contains(out, "undoes") {
		t.Errorf("a further removal undoes nothing, but got:\n%s", out)
	}
	c.write("../acme/roster.txt", outdated)
	c.run(0, "", "org change ../acme --remove beta --at +3h")
	c.run(exitFailure, "WARNING:…undoes…beta", "org join ../acme")
	c.write("../acme/network.env", c.read("../acme/network.env")+"GP_FETCHPRICEINTERVAL=5m\n")
	c.run(exitFailure, "don't restart…one at a time", "org join ../acme")
}
