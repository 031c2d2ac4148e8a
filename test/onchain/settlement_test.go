//go:build slow && unix

package onchain_test

import (
	"fmt"
	"strings"
)

const (
	reportType = "(uint64,uint64,address,(string,uint128)[],bytes32[],bool[],(bytes32,bytes32)[])"

	// printReport rewrites the report in the output of 'calldata --json' as an argument for cast.
	printReport = `node -p '
		const format = (v) =>
			Array.isArray(v) ? "[" + v.map(format) + "]" : typeof v === "object" ? "(" + Object.values(v).map(format) + ")" : v
		format(JSON.parse(fs.readFileSync(0)).report)'`
)

// latestRound waits until the operator's node has a price, and returns the price's round in Unix seconds.
func (o *operator) latestRound() int {
	return o.integer(`"round":(\d+)`, o.await("gossip-price calldata latest --json"))
}

// settle deploys the Solidity guide's Settlement, and settles it on a round that is too old for 'read'.
func (o *operator) settle(round int) {
	o.write("Settlement.sol", o.guide("solidity", "contract Settlement"))
	o.runWithSolc("FOUNDRY_EVM_VERSION=paris forge inspect Settlement.sol:Settlement bytecode --root . --contracts . >code")
	o.run(fmt.Sprintf(`TX=$(cast send $(fees) --private-key $KEY --async --create $(cat code) \
			'constructor(address,uint256)' $CONTRACT %d)
		SETTLEMENT=$(cast receipt $TX contractAddress)`, round))
	o.run(fmt.Sprintf(`REPORT=$(gossip-price calldata %d --pairs ETH-USD --json | %s)
		OTHER=$(gossip-price calldata latest --pairs ETH-USD --json | %[2]s)`, round, printReport))
	signed := o.find(`"price":"([\d.]+)"`, o.run(fmt.Sprintf(
		"gossip-price prices --url http://$GP_APIADDR --pair ETH-USD --at %d --json", round)))
	want := strings.TrimSpace(o.run("cast to-wei " + signed))

	o.await(fmt.Sprintf("cast call $CONTRACT 'read(string,%s)' ETH-USD $REPORT 2>&1 | grep %s", reportType, o.selector("TooOld()")))
	o.await(fmt.Sprintf("STORED=$(%s | sed -n '1s/ .*//p'); [ ${STORED:?} != %s ]", callLatest, want))

	const settle = "cast send $(fees) --private-key $KEY $SETTLEMENT 'settle(" + reportType + ")' "
	o.expect(o.mustFail(settle+"$OTHER"), o.selector("WrongRound()"))
	o.expect(o.run(settle+"$REPORT"), receiptSucceeded)
	o.expect(o.mustFail(settle+"$REPORT"), o.selector("AlreadySettled()"))
	if got := o.number("cast call $SETTLEMENT 'settledPrice()(uint256)'"); got != want {
		o.t.Errorf("settled round %d at %s, want %s", round, got, want)
	}
}
