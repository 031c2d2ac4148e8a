package main

import (
	"strings"
	"testing"
)

func TestContractRevokeForAWrongPriceKeepsTheSigners(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgDir(t)
	address := chain.deploy(dir)
	args := []string{"contract", "revoke", dir, "--wrong-price"}
	chain.send(address, expect(t, 0, "0x", "correct price…every pair", "", args...))
	expect(t, 0, "matches the roster", "", "", chain.checkArgs(dir, address)...)
	expect(t, 0, `"function":"revoke"…more than 660 s…"stolen":[]`, "", "", append(args, "--json")...)
	expect(t, exitUsage, "", "keep-prices", "", append(args, "--keep-prices")...)
	expect(t, exitUsage, "", "--stolen", "", append(args, "--stolen", "")...)
	expect(t, exitUsage, "", "--wrong-price", "", "contract", "revoke", dir)
}

func TestContractRevokeForAWrongPriceAllowsForStolenKeys(t *testing.T) {
	t.Parallel()
	dir := newOrgDir(t)
	changeOrg(t, dir, "--remove node1,node2,node3 --add a,b,c --at +2h")
	args := []string{"contract", "revoke", dir, "--wrong-price"}
	expect(t, 0, "0x", "if that key was stolen", "", args...)
	for stolen, when := range map[string]string{"node1": "more than 660 s", "node1,node2,node3": "immediately"} {
		data := expect(t, 0, "0x", when, "", append(args, "--stolen", stolen)...)
		if strings.Contains(data, memberHex(t, dir, "node1")) {
			t.Errorf("--stolen %s: the calldata still contains the key of node1", stolen)
		}
	}
}
