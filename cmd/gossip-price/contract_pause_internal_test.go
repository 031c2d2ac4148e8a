package main

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
)

func (c *testChain) pauseArgs(command, address, pair string, more ...string) []string {
	return append([]string{"contract", command, "--pair", pair, "--rpc", c.url, "--contract", address}, more...)
}

func TestContractPauseHidesAPairUntilItIsResumed(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	rows, members := rowsWithQuorums(t, 3)
	source := writeRosterText(t, members+"quorum=3\n")
	address := chain.deploy(source, "--network", "acme", "--interval", "1m")
	chain.setTime(first().Add(10 * time.Second))
	chain.send(address, expect(t, 0, "0x", "", jsonOf(t, rows), "calldata", "-"))
	chain.setTime(first().Add(20 * time.Second))
	_, err := chain.query("GossipPrice", address, "setGuardian", common.HexToAddress(repeatedAddress(2)))
	chain.check(err)
	pause, resume := chain.pauseArgs("pause", address, "ETH-USD"), chain.pauseArgs("resume", address, "ETH-USD")
	expect(t, exitFailure, "", "ETH-USD is not paused", "", resume...)

	chain.send(address, expect(t, 0, "0x", "guardian, "+repeatedAddress(2)+", or the owner, "+chainOwner, "", pause...))
	if got, err := chain.query("GossipPrice", address, "latest", "ETH-USD"); err == nil {
		t.Errorf("latest() during the pause = %v, want a revert", got)
	}
	expect(t, 0, "0x", "already paused", "", pause...)
	check := chain.checkArgs(source, address, "--network", "acme", "--interval", "1m")
	expect(t, 0, "guardian "+repeatedAddress(2)+"\nWARNING: ETH-USD is paused", "", "", check...)
	expect(t, 0, `"pairs":[{"pair":"ETH-USD","paused":true}]`, "", "", append(check, "--json")...)

	newest := "newest ETH-USD price is " + rows[0].Price.String()
	chain.send(address, expect(t, 0, "0x", "from the owner, "+chainOwner+".\n…"+newest, "", resume...))
	if stdout := expect(t, 0, "matches the roster", "", "", check...); strings.Contains(stdout, "paused") {
		t.Errorf("after the resume, contract check printed:\n%s", stdout)
	}
}

// The pair may have been removed from GP_PAIRS, and a guardian may not have the network's directory.
func TestContractPauseAcceptsOnlyAKnownPair(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithPairs(t, "BTC-USD")
	address := chain.deploy(dir)
	expect(t, exitUsage, "", "doesn't sign BTC-USD", "", chain.pauseArgs("pause", address, "BTC-USD")...)
	expect(t, exitUsage, "", "doesn't sign ETH-USD", "", chain.pauseArgs("pause", address, "ETH-USD", dir)...)
	chain.send(address, expect(t, 0, "0x", "", "", chain.pauseArgs("pause", address, "BTC-USD", dir)...))
	expect(t, 0, `"function":"resume","pair":"BTC-USD"`, "", "", chain.pauseArgs("resume", address, "BTC-USD", "--json")...)
}

func TestContractPauseRejectsTheWrongContractButNotAnUnreachableOne(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgDir(t)
	address := chain.deploy(dir)
	for wrong, want := range map[string]string{
		chain.deployRelease("0609fee", dir):     "can't pause…contract revoke",
		chain.deploy(dir, "--network", "other"): `belongs to network "other"`,
		repeatedAddress(9):                      "no contract",
		chain.create(expect(t, 0, "0x", "", "", feedArgs(address, chain.url)...)): "is not a GossipPrice",
	} {
		expect(t, exitFailure, "", want, "", chain.pauseArgs("pause", wrong, "ETH-USD", dir)...)
	}
	checked := expect(t, 0, "0x", "", "", chain.pauseArgs("pause", address, "ETH-USD", dir)...)
	down := httptest.NewServer(nil)
	down.Close()
	chain.url = down.URL
	expect(t, 0, checked, "was not checked", "", chain.pauseArgs("pause", address, "ETH-USD", dir)...)
}

// A pause doesn't involve the roster, so a mistake in that must not delay it.
func TestContractPauseWorksWithABrokenRoster(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgDir(t)
	address := chain.deploy(dir)
	chain.check(os.WriteFile(filepath.Join(dir, "roster.txt"), []byte("0x12 # a typo\n"), 0o600))
	expect(t, 0, "0x", "from the owner", "", chain.pauseArgs("pause", address, "ETH-USD", dir)...)
}
