//go:build slow && unix

package onchain_test

import "strings"

// transferToMultisig hands the contract to a 3-of-4 Safe, which manages the pairs and the roster with plain calls. The
// Safe then returns the contract, because the later sections send their calls with the deployer's key.
func (o *operator) transferToMultisig() {
	multisig := o.deploySafe(safeOwners, safeThreshold)
	o.run(o.page.next("transferOwnership", "0xYOURSAFE", multisig.address))
	review := strings.TrimSpace(o.page.next("contract check accepted"))
	o.run("cp -Rp acme accepted")
	o.expect(o.mustFail(review), "must call acceptOwnership")

	o.approve(multisig, o.acceptOwnership())
	o.expect(o.run(review+" --feeds-for ETH-USD,BTC-USD,SOL-USD"), matchesRoster)
	if sent := o.number("cast call $SAFE 'nonce()(uint256)'"); sent != "1" {
		o.t.Errorf("the Safe owns a contract with three feeds after %s transactions, want 1", sent)
	}

	o.addFeedFromMultisig(multisig, review)
	o.resumeFromMultisig(multisig)
	o.scheduleFromMultisig(multisig, review)
	o.approve(multisig, o.run("cast calldata 'transferOwnership(address)' $OWNER"))
	o.run("cast send $(fees) $CONTRACT 'acceptOwnership()' --private-key $KEY")
	o.run("gossip-price contract check acme --owner $OWNER")
}

const safeOwners, safeThreshold = 4, 3

// approve has a Safe call the contract, which must take all of its threshold's approvals.
func (o *operator) approve(multisig *safe, data string) {
	o.t.Helper()
	output, _ := multisig.send("$CONTRACT", data, safeThreshold-1)
	o.expect(output, "GS020") // too few signatures
	if output, succeeded := multisig.send("$CONTRACT", data, safeThreshold); !succeeded {
		o.t.Fatalf("%s with %d approvals: got a failure, want success:\n%s", data, safeThreshold, output)
	}
}

func (o *operator) addFeedFromMultisig(multisig *safe, review string) {
	o.run("sed -i.old 's/^GP_PAIRS=.*/&,SHIB-USD/' accepted/network.env")
	review += " --feeds-for all,SHIB-USD:18"
	o.approve(multisig, o.mustFail(review+" 2>/dev/null"))
	feed := o.find(`feed (0x\w{40}) +SHIB-USD`, o.run(review))
	o.expect(o.run("cast call "+feed+" 'description()(string)'"), "SHIB")
	if decimals := o.number("cast call " + feed + " 'decimals()(uint8)'"); decimals != "18" {
		o.t.Errorf("the Safe's feed has %s decimals, want 18", decimals)
	}
}

func (o *operator) resumeFromMultisig(multisig *safe) {
	const read = "cast call $(cast call $CONTRACT 'feedOf(string)(address)' BTC-USD) 'latestRoundData()'"
	o.await(read)
	o.expect(o.mustFail("gossip-price contract pause accepted --pair BTC-USD"), "the node doesn't sign SHIB-USD")
	o.run("echo 'pairs: {}' >none.yaml") // as that error advises
	o.approve(multisig, o.run("GP_FEEDS=none.yaml gossip-price contract pause accepted --pair BTC-USD 2>/dev/null"))
	o.expect(o.mustFail(read), "execution reverted")
	o.approve(multisig, o.run("GP_FEEDS=none.yaml gossip-price contract resume accepted --pair BTC-USD --nothing-wrong 2>/dev/null"))
	o.await(read)
}

// scheduleFromMultisig schedules a roster change, and cancels it.
func (o *operator) scheduleFromMultisig(multisig *safe, review string) {
	o.run("gossip-price org change accepted --add node9 --remove node1 --at +48h")
	schedule := o.mustFail(review + " 2>/dev/null")
	o.expect(o.mustFail("cast send $(fees) $CONTRACT --private-key $KEY "+schedule), o.selector("OwnableUnauthorizedAccount(address)"))
	o.approve(multisig, schedule)
	o.expect(o.run(review), matchesRoster)

	o.approve(multisig, o.mustFail("gossip-price contract check acme --data --roster-is-current 2>/dev/null"))
}
