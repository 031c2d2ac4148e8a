//go:build slow && unix

package onchain_test

import (
	"fmt"
	"math/big"
	"path/filepath"
)

// deployKashi deploys a Kashi market from Sushi's npm packages. It lends 1,000 BTC against USDC, and reads both prices
// with latestAnswer, unchecked. The owner has deposited $1 as collateral.
func (l *lender) deployKashi(btcFeed, usdcFeed string) {
	create := func(name, artifact, arguments string) {
		l.write("code", l.bytecode(filepath.Join(l.modules, "@sushiswap", artifact)))
		l.run(fmt.Sprintf(`%s=$(cast receipt $(cast send --private-key $KEY --async --create $(cat code) %s) contractAddress)`,
			name, arguments))
	}
	const token = "bentobox/artifacts/contracts/mocks/ERC20Mock.sol/ERC20Mock.json"
	create("BTC", token, "'constructor(uint256)' 2000ether")
	create("USDC", token, "'constructor(uint256)' 2000ether")
	create("BENTO", "bentobox/artifacts/contracts/flat/BentoBoxFlat.sol/BentoBoxV1.json", "'constructor(address)' "+zeroAddress)
	create("KASHI", "kashi/artifacts/contracts/flat/KashiPairFlat.sol/KashiPairMediumRiskV1.json", "'constructor(address)' $BENTO")
	create("ADAPTER", "kashi/artifacts/contracts/flat/ChainlinkOracleV2Flat.sol/ChainlinkOracleV2.json", "")
	l.run(fmt.Sprintf(`FEEDS=$(cast abi-encode 'f(address,address,uint256)' %s %s 1ether)
		MARKET=$(cast abi-encode 'f(address,address,address,bytes)' $USDC $BTC $ADAPTER $FEEDS)
		KASHI_CODE=$KASHI
		KASHI=$(cast call $BENTO 'deploy(address,bytes,bool)(address)' $KASHI_CODE $MARKET true)
		tx() { cast send --private-key $KEY "$@" | grep -F '%s'; }
		tx $BENTO 'deploy(address,bytes,bool)' $KASHI_CODE $MARKET true
		for token in $BTC $USDC; do tx $token 'approve(address,uint256)' $BENTO 2000ether; done
		DEPOSIT='deposit(address,address,address,uint256,uint256)'
		tx $BENTO $DEPOSIT $BTC $OWNER $KASHI 1000ether 0
		tx $KASHI 'addAsset(address,bool,uint256)' $OWNER true 1000ether
		tx $BENTO $DEPOSIT $USDC $OWNER $KASHI 1ether 0
		tx $KASHI 'addCollateral(address,bool,uint256)' $OWNER true 1ether`, btcFeed, usdcFeed, receiptSucceeded))
}

const kashiRate = "cast call $KASHI 'updateExchangeRate()(bool,uint256)'"

// borrow returns the call that updates Kashi's price and then borrows some BTC against the owner's $1.
func borrow(amount string) string {
	const updateRate, borrow = 11, 5 // Kashi's action codes
	return fmt.Sprintf(`cast call --from $OWNER $KASHI 'cook(uint8[],uint256[],bytes[])' '[%d,%d]' '[0,0]' `+
		`"[$(cast abi-encode 'f(bool,uint256,uint256)' true 0 0),$(cast abi-encode 'f(int256,address)' %s $OWNER)]"`,
		updateRate, borrow, amount)
}

// expectKashiRate checks the price of BTC in USDC at which Kashi lends.
func (l *lender) expectKashiRate(btc, usdc string) {
	l.t.Helper()
	rate, _ := new(big.Rat).SetString(btc + "e18")
	divisor, _ := new(big.Rat).SetString(usdc)
	rate.Quo(rate, divisor)
	l.expect(l.run(kashiRate), fmt.Sprintf("true\n%s ", new(big.Int).Quo(rate.Num(), rate.Denom())))
	l.run(borrow("$(cast to-wei 0.000001)"))
	l.expect(l.mustFail(borrow("$(cast to-wei 999)")), "insolvent")
}
