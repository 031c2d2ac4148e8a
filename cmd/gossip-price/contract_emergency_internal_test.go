package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestContractCheckWarnsAboutAnOutdatedRoster(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	for _, change := range []string{"--remove node1 --add a", "--remove node1"} {
		dir := newOrgDir(t)
		old := writeRosterText(t, readFile(t, filepath.Join(dir, "roster.txt")))
		addresses := []string{chain.deploy(dir), chain.deployFirstRelease(dir)}
		changeOrg(t, dir, change+" --at now")
		revoke := expect(t, 0, "0x", "", "", "contract", "revoke", dir, "--stolen", "node1", "--keep-prices")
		for _, address := range addresses {
			chain.send(address, revoke)
			args := chain.checkArgs(old, address, "--quorum", "3")
			expect(t, exitFailure, "may be outdated", "", "", append(args, "--json")...)
			expect(t, exitFailure, "Send only if the operators confirm", "", "", args...)
			// The file could also be current and edited by hand, so scripts must still get the call.
			chain.send(address, expect(t, exitFailure, "0x", "may be outdated", "", append(args, "--data")...))
			expect(t, 0, "matches the roster", "", "", args...)
		}
	}
}

func TestContractCheckPrintsCallsForALaggingContract(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	staying, former, newcomer := repeatedAddress(2)+","+repeatedAddress(3)+",", repeatedAddress(4), repeatedAddress(5)
	file := writeRosterText(t, staying+"\n"+former+" until=2026-01-01\n"+newcomer+" from=2026-01-01\n")
	for _, source := range []string{file, staying + newcomer} {
		address := chain.deploy(staying+former, "--quorum", "3", "--network", "acme", "--interval", "1m")
		args := chain.checkArgs(source, address, "--quorum", "3")
		if report := expect(t, exitFailure, "at once", "", "", args...); strings.Contains(report, "outdated") {
			t.Errorf("got a warning about a current roster, want none:\n%s", report)
		}
		chain.send(address, expect(t, exitFailure, "0x", "at once", "", append(args, "--data")...))
		expect(t, 0, "matches the roster", "", "", args...)
	}
}

// A roster from before a change looks the same as one in which the change was canceled.
func TestContractCheckWarnsBeforeCancelingAChange(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgDir(t)
	old := writeRosterText(t, readFile(t, filepath.Join(dir, "roster.txt")))
	address := chain.deploy(dir)
	changeOrg(t, dir, "--remove node1 --add a --at +2h")
	chain.send(address, expect(t, 0, "0x", "", "", "contract", "schedule", dir))
	expect(t, exitFailure, "WARNING: this roster may be outdated", "", "",
		chain.checkArgs(old, address, "--quorum", "3")...)
}
