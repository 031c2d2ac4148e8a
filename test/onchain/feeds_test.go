//go:build slow && unix

package onchain_test

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// feedSecret is the API key of the fund and of the RPC.
const feedSecret = "k3y-that-must-not-leak"

// depeg is a market in which USDT is at $0.90.
var depeg = market{"USDT-USD": "0.9", "BNB-USDT": "600", "XYZ-USDT": "2.5", "ETH-USD": "3000"}

// The test runs every block in docs/guides/feeds.md. The exchanges and the fund's API are mocks, and the contracts
// run on anvil.
func TestFeedsGuideYieldsDocumentedPrices(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	o := &operator{shell: s, page: openPage(t, s.read("../../docs/guides/feeds.md"))}
	o.write("eth.csv", "time,close\n2026-01-01T00:00:00Z,3000\n")
	exchanges := o.startExchanges(depeg)
	o.run("GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/0 GP_MINIMUMSIGNERCOUNT=1")
	o.expect(o.run("(set -a\n"+o.page.next("GP_SOURCES=")+"gossip-price doctor)"), "BNB-USD is 540\n")
	o.priceUSDTOnlyCoin()
	o.priceFund()
	o.priceClosingMarket()
	o.priceStakedToken()
	o.capStablecoin(exchanges)
	o.priceAverage(exchanges)
	o.write("feeds.yaml", o.page.next("symbols:"))
	o.expect(o.run("GP_PAIRS=RON-USD gossip-price doctor"), "RON-USD is 0.22\n")
	o.page.next("docker-compose.override.yaml") // scripts/compose-e2e.sh runs it
}

func (o *operator) write(name, text string) {
	o.t.Helper()
	o.check(os.WriteFile(filepath.Join(o.dir, name), []byte(text), 0o600))
}

// startNode runs a node that is its own quorum, and signs the given pairs with feeds.yaml.
func (o *operator) startNode(pairs string) (stop func()) {
	o.run("GP_FEEDS=feeds.yaml GP_PAIRS=" + pairs)
	return o.start("GP_FETCHPRICEINTERVAL=2s GP_SETTLEPERIOD=1s GP_FLUSHINTERVAL=1s gossip-price")
}

// startDevnet runs a devnet command from the guide with recorded prices, and points later commands at it.
func (o *operator) startDevnet(command string) (stop func()) {
	api := o.freeAddress()
	o.run("GP_APIADDR=" + api)
	return o.start(fmt.Sprintf("%s --prices eth.csv --interval 2s --api %s --data %s --log debug >devnet.log 2>&1",
		strings.TrimSpace(command), api, o.t.TempDir()))
}

// awaitStored waits until the devnet has stored a pair's price.
func (o *operator) awaitStored(pair, want string) {
	o.t.Helper()
	o.await(fmt.Sprintf(`gossip-price prices --url http://$GP_APIADDR --pair %s --json | grep '"price":"%s'`, pair, want))
}

// checkNoSecret checks the log, the commands, the API and the page of the running devnet.
func (o *operator) checkNoSecret() {
	o.t.Helper()
	shown := o.run(`cat devnet.log; gossip-price why latest; gossip-price status || true
		curl -s "http://$GP_APIADDR/"{,metrics,v1/rounds,v1/checks}`)
	o.expect(shown, "<html")
	if i := strings.Index(shown, feedSecret[:8]); i >= 0 {
		o.t.Errorf("the secret appears in %.500s", shown[max(0, i-250):])
	}
}

func (o *operator) priceUSDTOnlyCoin() {
	o.write("feeds.yaml", o.page.next("XYZ-USD:"))
	stop := o.startDevnet(o.page.next("gossip-price devnet"))
	o.awaitStored("XYZ-USD", "") // a synthetic price
	stop()

	const parts = " ms (XYZ-USDT 2.5 * USDT-USD 0.9)\n"
	checks := o.run(o.page.next("gossip-price doctor"))
	o.expect(checks, "XYZ-USD is 2.25\n")
	o.expect(checks, parts)
	defer o.startNode("XYZ-USD")()
	o.awaitStored("XYZ-USD", `2.25"`)
	why := o.run(o.page.next("gossip-price why"))
	o.expect(why, parts)
	o.expect(why, "sources for USDT-USD\n  coinbase-exchange 0.9 in ")
}

func (o *operator) priceFund() {
	var state atomic.Value
	state.Store("open")
	fund := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := r.Header.Get("Authorization")
		if key != "Bearer "+feedSecret || r.URL.Path != "/nav/acme" || state.Load() == "revoked" {
			http.Error(w, "invalid key: "+key, http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"data": {"nav": 104.270000000000000001, "as_of": %q}}`, time.Now().Add(-25*time.Hour).Format(time.RFC3339))
	}))
	defer fund.Close()
	o.write("feeds.yaml", o.page.next("fund-admin:", "https://api.example.com", fund.URL))
	o.write("token.txt", feedSecret+"\n")
	defer o.startDevnet(o.page.next("FUND_TOKEN_FILE"))()
	o.awaitStored("ACME-USD", `104.270000000000000001"`)
	state.Store("revoked")
	o.await("gossip-price why latest | grep 'fund-admin: status 401'")
	o.checkNoSecret()
}

func (o *operator) priceClosingMarket() {
	var market atomic.Value
	market.Store("open")
	fx := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"rate": 1.0842, "market": %q}`, market.Load())
	}))
	defer fx.Close()
	o.write("feeds.yaml", o.page.next("halt_if:", "https://api.example.com", fx.URL))
	defer o.startDevnet("gossip-price devnet --feeds feeds.yaml")()
	o.awaitStored("EUR-USD", `1.0842"`)
	market.Store("closed")
	o.await("gossip-price why latest | grep 'fx: halted'")
	o.await("gossip-price status | grep 'EUR-USD  *halted'")
	o.await("grep 'EUR-USD halted' devnet.log")
}

func (o *operator) priceStakedToken() {
	port := cluster.FreePort(o.t)
	defer o.start(fmt.Sprint("anvil --quiet --chain-id 1 --block-time 1 --port ", port))()
	o.await(fmt.Sprintf("ETH_RPC_URL=http://127.0.0.1:%d; cast chain-id", port))
	o.deployStakedToken()

	file := o.page.next(stakingAddress)
	rpc := fmt.Sprintf("http://127.0.0.1:%d/?key=%s", port, feedSecret)
	doctor := func(old, replacement, pattern string) {
		o.t.Helper()
		o.write("other.yaml", strings.Replace(file, old, replacement, 1))
		output, _ := o.try("ETH_RPC=" + rpc + " GP_FEEDS=other.yaml GP_PAIRS=RETH-USD GP_APIADDR=127.0.0.1:0 gossip-price doctor")
		o.find(pattern, output)
	}
	doctor("getExchangeRate()", "convertToAssets(uint256)\n    args: [1e18]", `\(RETH-ETH 1\.15 \* ETH-USD 3000\)`)
	doctor("chain_id: 1", "chain_id: 10", `chain 1\b.*chain_id.*\b10\b`)
	doctor("getExchangeRate()", "missing()", "reverted")
	doctor(stakingAddress, "0x"+strings.Repeat("1", 40), "returned nothing")

	o.write("feeds.yaml", strings.Replace(file, "    cap: ", "    max_age: 10s\n    cap: ", 1))
	defer o.startDevnet(o.page.next("ETH_RPC=", "https://rpc.example.com", rpc))()
	o.awaitStored("RETH-USD", `3450"`)
	o.setStakingRate(1700) // a donation attack
	o.checkGrowingCap()
	o.setStakingRate(900) // a slashing
	o.awaitStored("RETH-USD", `2700"`)
	o.setStakingRate(1160)
	o.awaitStored("RETH-USD", `3480"`)
	o.run("cast rpc evm_setIntervalMining 0")
	o.await(`gossip-price why latest | grep "stale:.*block"`)
	o.checkNoSecret()
}

// checkGrowingCap waits until a rate of 1.7 counts as the guide's cap, which is 1.2 plus 9% a year.
func (o *operator) checkGrowingCap() {
	o.await(`gossip-price status | grep 'RETH-ETH from rocket-pool.* is 1\.7, above'`)
	update := o.await(`gossip-price calldata latest --pairs RETH-USD --json | grep -v '"price":"34500'`)
	round := time.Unix(int64(o.integer(`"round":(\d+)`, update)), 0)
	years := max(0, round.Sub(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)).Hours()/24/365)
	const tolerance = 1e-6 // the cap grows by ten times as much in a second
	got := float64(o.integer(`"price":"(\d+)\d{9}"`, update)) / 1e9
	if want := 3000 * min(1.7, 1.2*(1+0.09*years)); math.Abs(got-want) > tolerance {
		o.t.Errorf("RETH-USD is %f in round %s, want %f", got, round.UTC(), want)
	}
}

func (o *operator) capStablecoin(exchanges *exchanges) {
	const both = `USDC-USD is 1\.1, above its cap of 1\.04`
	exchanges.set(market{"USDC-USD": "1.1"})
	o.write("feeds.yaml", o.page.next("USDC-USD:"))
	o.run("GP_APIADDR=" + o.freeAddress())
	o.find(both, o.run("GP_PAIRS=USDC-USD gossip-price doctor"))

	defer o.startNode("USDC-USD")()
	o.awaitStored("USDC-USD", `1.04"`)
	o.find(`1\.1\b.*cap|cap.*1\.1\b`, o.run("gossip-price why latest"))
	o.await("gossip-price status | grep 'caps.*" + both + "'")
	o.await("gossip-price healthcheck --ready")
	exchanges.set(market{"USDC-USD": "0.88"})
	o.awaitStored("USDC-USD", `0.88"`)
}

// priceAverage runs the guide's average until it reports its progress, and then one with a window of five rounds.
func (o *operator) priceAverage(exchanges *exchanges) {
	const pairs = "ETH-USD,ETH30M-USD"
	file := o.page.next("average:")
	o.write("feeds.yaml", file)
	stop := o.startNode(pairs)
	o.await("gossip-price status | grep 'averages.*ETH30M-USD is halted.* of the last 30m, and it needs 22m30s'")
	stop()

	o.write("feeds.yaml", strings.Replace(file, "window: 30m", "window: 10s", 1))
	defer o.startNode(pairs)()
	o.awaitStored("ETH30M-USD", `3000"`)
	exchanges.set(market{"ETH-USD": "3100"})
	o.awaitStored("ETH30M-USD", `3100"`)
	o.awaitStored("ETH30M-USD", `30[2-8][05]"`) // it got there in fifths, or in quarters if it missed a round
}
