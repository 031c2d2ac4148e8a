//go:build slow && unix

package onchain_test

import "fmt"

// stakingAddress is the address of rETH, as in docs/guides/feeds.md.
const stakingAddress = "0xae78736Cd615f374D3085123A210448E74Fc6393"

const stakingContract = `// SPDX-License-Identifier: MIT
pragma solidity ^0.8.0;
contract Staked {
    uint256 assets;
    uint256 shares;
    function report(uint256 newAssets, uint256 newShares) external { (assets, shares) = (newAssets, newShares); }
    function convertToAssets(uint256 amount) public view returns (uint256) { return amount * assets / shares; }
    function getExchangeRate() external view returns (uint256) { return convertToAssets(1e18); }
}`

// deployStakedToken puts a token with a rate of 1.15 on the anvil chain at $ETH_RPC_URL.
func (o *operator) deployStakedToken() {
	o.write("Staked.sol", stakingContract)
	o.run(`solcjs --bin Staked.sol
		cast rpc anvil_setCode ` + stakingAddress + ` "$(cast call --create "$(cat Staked_sol_Staked.bin)")"`)
	o.setStakingRate(1150)
}

func (o *operator) setStakingRate(thousandths int) {
	const from = `--unlocked --from "$(cast rpc eth_accounts | cut -d'"' -f2)"`
	o.run(fmt.Sprintf("cast send %s %s 'report(uint256,uint256)' %d 1000", from, stakingAddress, thousandths))
}
