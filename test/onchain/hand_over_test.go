//go:build slow && unix

package onchain_test

import (
	"fmt"
	"path/filepath"
	"strings"
)

// deploySuccessor compiles and deploys testdata/successor, with the contract's signers.
func (l *lender) deploySuccessor() {
	sources, err := filepath.Abs("../../deploy/contracts")
	l.check(err)
	l.run("mkdir successor")
	l.write("successor/Successor.sol", l.read("testdata/successor/Successor.sol"))
	l.runWithSolc(fmt.Sprintf(`cd successor; mkdir lib; cp %s/*.sol lib; cp -R $(dirname $(command -v solcjs))/../@openzeppelin lib
		forge inspect Successor.sol:Successor bytecode --root . --contracts . --via-ir --optimize --evm-version paris \
			-R gossip-price/=lib/ -R @openzeppelin/=lib/@openzeppelin/ >../code`, sources))
	l.run(`SETTINGS=$(cast call $CONTRACT 'settings()(address[],uint8,uint32)' | tr -d ' ')
		TX=$(cast send --private-key $KEY --async --create $(cat code) 'constructor(address,address[],uint8,uint32)' $CONTRACT $SETTINGS)
		SUCCESSOR=$(cast receipt $TX contractAddress)`)
}

// handOver moves the feeds, the relay and the commands to a successor. The lenders keep their addresses.
func (l *lender) handOver(banned []string) {
	l.deploySuccessor()
	l.expect(l.run("send $(gossip-price contract pause acme --pair DAI-USD 2>/dev/null)"), receiptSucceeded)
	roundID := func() int { return l.integer(`^\d+`, l.run("cast call $BTC_FEED 'latestRound()(uint256)'")) }
	before, first := roundID(), l.blockOf(l.run(l.guide("contracts", "handOver", "0xSUCCESSOR", "$SUCCESSOR")))
	l.await("gossip-price status --url " + l.relay.url + " | grep 'successor()'")
	l.expect(l.mustFail("gossip-price contract pause acme --pair BTC-USD"), "successor()")
	l.relay.stop()

	l.run("OLD=$CONTRACT CONTRACT=$SUCCESSOR GP_RELAYCONTRACT=$SUCCESSOR")
	adopt := fmt.Sprintf(`send 'adopt(string[],(uint32,uint32)[][],address[])' '[%s]' "[[],[($FIRST,$LAST)],[],[],[]]" '[%s]'`,
		strings.Join(lenderPairs, ","), strings.Join(banned, ",")) // only BTC-USD has had wrong rounds
	l.expect(l.run(adopt), receiptSucceeded)
	l.run("rm .gossip-price/relay.key")
	l.relay = l.startRelay()
	l.exchanges.set(market{"BTC-USD": "97000", "ETH-USD": "2600"})
	l.awaitPrices(market{"BTC-USD": "97000", "ETH-USD": "2600", viewOfETH: "2600"})
	l.expectKashiRate("97000", "0.9999")
	l.expect(l.run("cast call $OLD 'latest(string)(uint256)' BTC-USD"), "97000000000000000000000")
	for block, last := first-1, l.latestBlock(); block <= last; block++ {
		l.run(atBlock(getAssetPrice("BTC-USD"), block) + "; " + atBlock(kashiRate, block))
	}
	for id, last := before, roundID(); id <= last; id++ {
		l.run(fmt.Sprint("cast call $BTC_FEED 'getRoundData(uint80)' ", id))
	}

	l.expect(l.run("gossip-price contract check acme"), "DAI-USD is paused")
	l.expect(l.run("cast call $CONTRACT 'isBanned(address)(bool)' "+banned[0]), "true")
	l.expect(l.run("send $(gossip-price contract resume acme --pair all --nothing-wrong 2>/dev/null)"), receiptSucceeded)
	l.awaitPrices(market{"DAI-USD": "0.999"})
	l.expectNoBTCPrice(l.blockOf(l.run("send $(gossip-price contract pause acme --pair BTC-USD 2>/dev/null)")))
}
