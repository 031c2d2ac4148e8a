//go:build slow && unix

package onchain_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/global/price"
)

// lenderFeeds has a cap without growth, so that the expected prices don't depend on the date.
const lenderFeeds = `
sources:
  rocket-pool:
    rpc: ${ETH_RPC}
    chain_id: 31337
    contract: "` + stakingAddress + `"
    call: getExchangeRate()
    decimals: 18
    pair: RETH-ETH
    min: 1
    cap: 1.2
pairs:
  RETH-USD: {sources: [rocket-pool:ETH]}
  USDC-USD: {cap: 1.04}
  DAI-USD: {cap: 1.04}
`

// unlinkedETH is a second asset with the price of ETH, which Aave reads from an unlinked feed.
const unlinkedETH = "unlinked"

// lender runs a network and its relay, and reads the prices as Aave does.
type lender struct {
	*operator
	exchanges *exchanges
	relay     *relay
}

// The test deploys with the commands of docs/guides/contracts.md, and gives the feeds to the AaveOracle of Aave's npm
// package, without a fallback oracle. The exchanges and the staking contract are the only mocks.
func TestAaveFollowsDepegCapsPauseAndResume(t *testing.T) {
	t.Parallel()
	l := startLender(t)
	l.awaitPrices(market{
		"ETH-USD": "3000", "BTC-USD": "100000", "USDC-USD": "0.9998", "DAI-USD": "1.0001", "RETH-USD": "3450",
		unlinkedETH: "3000",
	})

	l.exchanges.set(market{"USDC-USD": "0.88"})
	l.awaitPrices(market{"USDC-USD": "0.88", "DAI-USD": "1.0001"})

	l.applyCaps()
	l.resume(l.pause())
	l.compareGas()
}

func startLender(t *testing.T) *lender {
	t.Helper()
	s := newShell(t)
	guide := &page{t: t, blocks: blocksOf(s.read("../../docs/guides/contracts.md"))}
	l := &lender{operator: &operator{shell: s, page: guide, nodes: map[string]func(){}}}
	l.exchanges = s.startExchanges(market{"ETH-USD": "3000", "BTC-USD": "100000", "USDC-USD": "0.9998", "DAI-USD": "1.0001"})
	l.startChain(defaultRules, guide)
	l.deployStakedToken()
	l.write("feeds.yaml", lenderFeeds)
	l.createNetwork()
	l.run("GP_FEEDS=$PWD/feeds.yaml ETH_RPC=$ETH_RPC_URL GP_SOURCES=coinbase-exchange,gemini")
	pairs := []string{"ETH-USD", "BTC-USD", "USDC-USD", "DAI-USD", "RETH-USD"}
	l.startNodes(pairs)

	listing := l.deployContract()
	l.run(guide.next("contract feed", "--decimals 18", "--decimals 8"))
	assets, feeds := []string{assetOf(unlinkedETH)}, []string{"$UNLINKED"}
	for _, pair := range pairs {
		assets = append(assets, assetOf(price.Pair(pair)))
		feeds = append(feeds, l.find(`feed (0x\w{40}) +`+pair, listing))
	}
	l.deployAave(assets, feeds)
	l.relay = l.startRelay()
	return l
}

// assetOf returns an arbitrary address for a pair's token.
func assetOf(pair price.Pair) string {
	return common.BytesToAddress(crypto.Keccak256([]byte(pair))).Hex()
}

// deployAave deploys an AaveOracle whose prices are in USD with 8 decimals, as on Ethereum.
func (l *lender) deployAave(assets, feeds []string) {
	file := filepath.Join(l.modules, "@aave", "core-v3", "artifacts", "contracts", "misc", "AaveOracle.sol", "AaveOracle.json")
	const constructor = "constructor(address,address[],address[],address,address,uint256)"
	l.run(fmt.Sprintf(`TX=$(cast send --private-key $KEY --async --create %s '%s' %s "[%s]" "[%s]" %[3]s %[3]s 100000000)
		AAVE=$(cast receipt $TX contractAddress)`,
		l.bytecode(file), constructor, zeroAddress, strings.Join(assets, ","), strings.Join(feeds, ",")))
}

func getAssetPrice(pair price.Pair) string {
	return "cast call $AAVE 'getAssetPrice(address)(uint256)' " + assetOf(pair)
}

// awaitPrices waits until Aave returns exactly these prices.
func (l *lender) awaitPrices(want market) {
	l.t.Helper()
	for pair, usd := range want {
		l.await(fmt.Sprintf("%s | tee /dev/stderr | grep -q '^%s '", getAssetPrice(pair), l.number("cast parse-units "+usd+" 8")))
	}
}

// applyCaps inflates DAI and the staking rate. Both must stop at their caps, and still follow the market down.
func (l *lender) applyCaps() {
	l.exchanges.set(market{"DAI-USD": "1.3", "USDC-USD": "1"})
	l.setStakingRate(1700)
	l.awaitPrices(market{"DAI-USD": "1.04", "USDC-USD": "1", "RETH-USD": "3600"})

	l.exchanges.set(market{"ETH-USD": "2400"})
	l.awaitPrices(market{"ETH-USD": "2400", "RETH-USD": "2880", "DAI-USD": "1.04"})
	checks := l.run("gossip-price status; gossip-price healthcheck --ready")
	l.expect(checks, "2 prices capped")

	l.exchanges.set(market{"DAI-USD": "0.999"})
	l.setStakingRate(1160)
	l.awaitPrices(market{"DAI-USD": "0.999", "RETH-USD": "2784"})
}

// pause has the network sign a wrong BTC price, and a guardian pause the pair. It returns the calldata that pushes the
// wrong price.
func (l *lender) pause() (wrongUpdate string) {
	key, err := crypto.GenerateKey()
	l.check(err)
	guardian := addressOf(key).Hex()
	l.run("cast rpc anvil_setBalance " + guardian + " 0xffffffffffffffff")
	asGuardian := func(script string) string {
		return fmt.Sprintf("(KEY=%#x OWNER=%s\n%s)", crypto.FromECDSA(key), guardian, script)
	}
	pause := asGuardian(l.guide("contracts", "contract pause", "ETH-USD", "BTC-USD"))
	unauthorized := l.selector("OwnableUnauthorizedAccount(address)")
	l.expect(l.mustFail(pause), unauthorized) // there is no guardian by default
	l.expect(l.run(l.guide("contracts", "setGuardian", "0xGUARDIAN", guardian)), receiptSucceeded)

	l.exchanges.set(market{"BTC-USD": "1000"})
	l.awaitPrices(market{"BTC-USD": "1000"})
	l.awaitPausedMetric(0)
	block := l.blockOf(l.run(pause))
	l.expect(l.run(atBlock(getAssetPrice("BTC-USD"), block-1)), "100000000000 ")
	l.expectNoBTCPrice(block)
	l.expect(l.run(atBlock(getAssetPrice("ETH-USD"), block)), "240000000000 ")
	l.expect(l.run("gossip-price contract check acme"), "BTC-USD is paused")

	l.exchanges.set(market{"ETH-USD": "2500", "USDC-USD": "0.9999"})
	l.awaitPrices(market{"ETH-USD": "2500", "RETH-USD": "2900", "USDC-USD": "0.9999", "DAI-USD": "0.999"})
	withBTC, withETH := l.updatesOf("BTC-USD", block+1), l.updatesOf("ETH-USD", block+1)
	if !slices.ContainsFunc(withBTC, func(tx common.Hash) bool { return slices.Contains(withETH, tx) }) {
		l.t.Errorf("during the pause, %v stored BTC-USD and %v stored ETH-USD, want a batch with both", withBTC, withETH)
	}
	l.expectNoBTCPrice(l.latestBlock())
	l.awaitPausedMetric(1)
	l.expect(l.run("curl -s -o /dev/null -w '%{http_code}' "+l.relay.url+"/readyz"), "200")

	l.expect(l.mustFail(asGuardian(l.guide("contracts", "contract resume", "ETH-USD", "BTC-USD"))), unauthorized)
	update := l.run("gossip-price calldata latest --pairs BTC-USD --json")
	l.expect(update, `"price":"1000000000000000000000"`)
	return l.find(`"data":"(\w+)"`, update)
}

// resume corrects the BTC price, and has the owner resume the pair.
func (l *lender) resume(wrongUpdate string) {
	l.exchanges.set(market{"BTC-USD": "99000"})
	l.await("gossip-price contract resume acme --pair BTC-USD 2>&1 | grep 'newest BTC-USD price is 99000,'")
	l.expectNoBTCPrice(l.latestBlock())
	block := l.blockOf(l.run(l.guide("contracts", "contract resume", "ETH-USD", "BTC-USD")))

	// In this block the pair has no price, so only the resumption can be the reason to reject one.
	l.expectNoBTCPrice(block)
	l.expect(l.mustFail(atBlock("cast call $CONTRACT "+wrongUpdate, block)), l.selector("NothingNew()"))

	if first := strings.Fields(l.await(getAssetPrice("BTC-USD")))[0]; first != "9900000000000" {
		l.t.Errorf("the first BTC price after the resumption is %s, want 9900000000000", first)
	}
	l.exchanges.set(market{"BTC-USD": "98000.12345678"})
	l.awaitPrices(market{"BTC-USD": "98000.12345678", "ETH-USD": "2500"})
	l.awaitPausedMetric(0)
}

// expectNoBTCPrice checks that the feed of BTC-USD returns 0 in a block, so that Aave reverts.
func (l *lender) expectNoBTCPrice(block int) {
	l.t.Helper()
	const pair = "BTC-USD"
	l.expect(l.mustFail(atBlock(getAssetPrice(pair), block)), "execution reverted")
	feed := "$(cast call $AAVE 'getSourceOfAsset(address)(address)' " + assetOf(pair) + ")"
	if answer := l.number(atBlock("cast call "+feed+" 'latestAnswer()(int256)'", block)); answer != "0" {
		l.t.Errorf("the feed of %s returned %s in block %d, want 0", pair, answer, block)
	}
}

func (l *lender) awaitPausedMetric(want int) {
	l.t.Helper()
	const format = `curl -s %s/metrics | grep -x 'gossip_price_relay_paused{pair="%s"} %d'`
	l.await(fmt.Sprintf(format, l.relay.url, "BTC-USD", want))
	l.run(fmt.Sprintf(format, l.relay.url, "ETH-USD", 0))
}

// updatesOf returns the transactions that have stored a pair's price since a block.
func (l *lender) updatesOf(pair price.Pair, since int) (transactions []common.Hash) {
	var logs []struct{ TransactionHash common.Hash }
	const event = "PriceStored(bytes32 indexed,uint256,uint256,uint256)"
	l.check(json.Unmarshal([]byte(l.run(fmt.Sprintf(
		"cast logs --json --from-block %d --address $CONTRACT '%s' $(cast format-bytes32-string %s)", since, event, pair))), &logs))
	for _, log := range logs {
		transactions = append(transactions, log.TransactionHash)
	}
	return transactions
}

// compareGas stops the relay first, because a read costs more in the block of an update.
func (l *lender) compareGas() {
	l.relay.stop()
	l.await(fmt.Sprintf("[ $(cast block --field timestamp) -gt %d ]", time.Now().Unix()+2))
	linked, unlinked := l.gasOfRead("ETH-USD"), l.gasOfRead(unlinkedETH)
	l.t.Logf("getAssetPrice takes %d gas with a linked feed, and %d with an unlinked one", linked, unlinked)
	if linked*2 > unlinked {
		l.t.Error("want the linked feed to take at most half as much")
	}
}

// gasOfRead returns the gas that getAssetPrice itself takes: that of its transaction, less the intrinsic cost.
func (l *lender) gasOfRead(pair price.Pair) int {
	const perTransaction, perZeroByte, perOtherByte = 21_000, 4, 16
	data := strings.TrimSpace(l.run("cast calldata 'getAssetPrice(address)' " + assetOf(pair)))
	gas := l.integer(`(?m)^gasUsed +(\d+)`, l.run("cast send --private-key $KEY $AAVE "+data))
	input := hexutil.MustDecode(data)
	zeros := bytes.Count(input, []byte{0})
	return gas - perTransaction - zeros*perZeroByte - (len(input)-zeros)*perOtherByte
}
