//go:build slow && unix

package onchain_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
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

var lenderPairs = []string{"ETH-USD", "BTC-USD", "USDC-USD", "DAI-USD", "RETH-USD"}

// viewOfETH is a second asset with the price of ETH, which Aave reads from a PriceFeed.
const viewOfETH = "view"

// lender runs a network and its relay, and reads the prices as Aave and Kashi do.
type lender struct {
	*operator
	exchanges *exchanges
	relay     *relay
}

// The test deploys with the commands of docs/guides/contracts.md, and gives the feeds to the AaveOracle of Aave's npm
// package and to a Kashi market. The exchanges, the tokens and the staking contract are the only mocks.
func TestLendersFollowEveryEmergencyAndAHandOver(t *testing.T) {
	t.Parallel()
	l := startLender(t)
	l.awaitPrices(market{
		"ETH-USD": "3000", "BTC-USD": "100000", "USDC-USD": "0.9998", "DAI-USD": "1.0001", "RETH-USD": "3450",
		viewOfETH: "3000",
	})

	l.exchanges.set(market{"USDC-USD": "0.88"})
	l.awaitPrices(market{"USDC-USD": "0.88", "DAI-USD": "1.0001"})
	l.expectKashiRate("100000", "0.88")

	l.applyCaps()
	l.resume(l.pause())
	l.handOver(l.revokeQuorum())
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
	l.startNodes(lenderPairs)

	listing := l.deployContract()
	l.run(guide.next("contract feed", "--decimals 18", "--decimals 8"))
	assets, feeds := []string{assetOf(viewOfETH)}, []string{"$VIEW"}
	for _, pair := range lenderPairs {
		assets = append(assets, assetOf(price.Pair(pair)))
		feeds = append(feeds, l.find(`feed (0x\w{40}) +`+pair, listing))
	}
	l.deployAave(assets, feeds)
	l.run("BTC_FEED=" + l.find(`feed (0x\w{40}) +BTC-USD`, listing))
	l.deployKashi("$BTC_FEED", l.find(`feed (0x\w{40}) +USDC-USD`, listing))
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

	l.expect(l.run("GP_FEEDS= gossip-price contract pause acme --pair ETH-USD"), `["ETH-USD", "RETH-USD"]`) // asks the node

	l.run("FIRST=$(date +%s)")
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

	l.run("LAST=$FIRST")
	l.expect(l.mustFail(asGuardian(l.guide("contracts", "contract resume", "ETH-USD", "BTC-USD"))), unauthorized)
	update := l.run("gossip-price calldata latest --pairs BTC-USD --json")
	l.expect(update, `"price":"1000000000000000000000"`)
	return l.find(`"data":"(\w+)"`, update)
}

// resume corrects the BTC price, and has the owner resume the pair.
func (l *lender) resume(wrongUpdate string) {
	l.exchanges.set(market{"BTC-USD": "99000"})
	l.await("gossip-price contract check acme | grep 'BTC-USD  99000,'")
	l.run(`LAST=$(($(cast call $CONTRACT 'newest(string[])((uint128,uint64,uint64)[])' '[BTC-USD]' --json |
		grep -oE '\b1[0-9]{9}\b' | head -1) - 1))`)
	l.expectNoBTCPrice(l.latestBlock())
	output := l.run(l.guide("contracts", "contract resume", "ETH-USD", "BTC-USD"))
	l.expect(output, "BTC-USD  99000,")

	l.expect(l.await(getAssetPrice("BTC-USD")), "9900000000000 ")
	l.await(previousBTCRound + " | grep '^9900000000000 '")
	l.expect(l.mustFail("cast call $CONTRACT "+wrongUpdate), l.selector("NothingNew()"))
	l.expectKashiRate("99000", "0.9999")
	l.exchanges.set(market{"BTC-USD": "98000.12345678"})
	l.awaitPrices(market{"BTC-USD": "98000.12345678", "ETH-USD": "2500"})
	l.awaitPausedMetric(0)
}

const previousBTCRound = "cast call $BTC_FEED 'getAnswer(uint256)(int256)' $(($(cast call $BTC_FEED 'latestRound()') - 1))"

// revokeQuorum replaces three members, as if their keys were stolen. It returns those keys.
func (l *lender) revokeQuorum() (banned []string) {
	stolen := []string{"node2", "node3", "node4"}
	for _, name := range stolen {
		l.nodes[name]()
	}
	output := l.run(l.guide("contracts", "contract revoke"))
	l.expectNoBTCPrice(l.blockOf(output))
	l.run("sed -i.old 's/= node4 /= node4b /' acme/local.sh")
	for _, name := range stolen {
		banned = append(banned, l.find(`(?s)other signers.*(0x\w{40})  `+name+`\n`, output))
		l.start("sh acme/local.sh " + name + "b")
	}
	l.awaitPrices(market{"BTC-USD": "98000.12345678", "ETH-USD": "2500", "RETH-USD": "2900"})
	l.expect(l.run(previousBTCRound), "9800012345678 ")
	l.expectKashiRate("98000.12345678", "0.9999")
	return banned
}

// expectNoBTCPrice checks that both lenders revert in a block. With an answer of 0, Kashi would lend everything.
func (l *lender) expectNoBTCPrice(block int) {
	l.t.Helper()
	for _, call := range []string{getAssetPrice("BTC-USD"), kashiRate, borrow("$(cast to-wei 999)")} {
		l.expect(l.mustFail(atBlock(call, block)), l.selector("NoPrice(string)"))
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
