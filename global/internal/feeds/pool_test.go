package feeds_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/test/message"
)

const (
	acmeAddress = "0x1111111111111111111111111111111111111111"
	wethAddress = "0x5555555555555555555555555555555555555555"
	poolAddress = "0x9999999999999999999999999999999999999999"
	poolTokens  = "{eth: " + wethAddress + ", ACME: " + acmeAddress + "}"
	poolFile    = `sources:
  dex:
    rpc: https://rpc.test/${KEY}
    chain_id: 1
    pool: ` + poolAddress + `
    pair: ACME-ETH
    tokens: ` + poolTokens + `
    min_depth: 0.75
pairs: {ACME-USD: {sources: [dex:ETH]}}`
)

func TestPoolTokensAreFoundByTheirSymbols(t *testing.T) {
	t.Parallel()
	for window, want := range map[string]time.Duration{"": 30 * time.Minute, "window: 2h": 2 * time.Hour} {
		file, problems := feeds.Parse(strings.Replace(poolFile, "min_depth", window+"\n    min_depth", 1), settings(0))
		if problems != nil {
			t.Fatal(problems)
		}
		if p := file.Source("dex").Pool; p.Base.Hex() != acmeAddress || p.Quote.Hex() != wethAddress || p.Window != want {
			t.Errorf("got the base %s, the quote %s and the window %s, want ACME, WETH and %s", p.Base, p.Quote, p.Window, want)
		}
		if got := fmt.Sprint(file.Hosts()); got != "map[https://rpc.test:[KEY]]" {
			t.Errorf("got the hosts %s, want the RPC with its secret", got)
		}
	}
}

func TestPoolMistakesNameTheFix(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ old, replacement, want string }{
		{"min_depth: 0.75", "", "missing key min_depth…doctor"},
		{"min_depth: 0.75", "min_depth: 0", "dex.min_depth want a number"},
		{"min_depth: 0.75", "min_depth: 0.75\n    window: 30", "dex.window want…5m…24h"},
		{"min_depth: 0.75", "min_depth: 0.75\n    invert: true", "dex.invert unknown key"},
		{"pool: ", "contract: ", "missing key pool"},
		{poolAddress, poolAddress + strings.Repeat("9", 24), "dex.pool …v4"},
		{poolTokens, "[" + acmeAddress + ", " + wethAddress + "]", `dex.tokens …{ACME: "0x...", ETH: "0x..."}`},
		{"eth: ", "WETH: ", `dex.tokens …{ACME: "0x...", ETH: "0x..."}`},
		{"pair: ACME-ETH", "", "missing key pair"},
		{"dex:ETH", "dex", "write dex:ETH"},
	} {
		_, problems := feeds.Parse(strings.Replace(poolFile, c.old, c.replacement, 1), settings(0))
		if !message.Mentions(fmt.Sprint(problems), c.want) {
			t.Errorf("with %q for %q: got the problems %v, want %s", c.replacement, c.old, problems, c.want)
		}
	}
}

func TestUnusedPoolGetsAWarning(t *testing.T) {
	t.Parallel()
	sources, _, _ := strings.Cut(poolFile, "pairs:")
	for text, want := range map[string]string{poolFile: "[]", sources: "no pair uses this source"} {
		file, problems := feeds.Parse(text, settings(0))
		if got := fmt.Sprint(file.Warnings()); problems != nil || !strings.Contains(got, want) {
			t.Errorf("got the problems %v and the warnings %s, want the warnings %s", problems, got, want)
		}
	}
}
