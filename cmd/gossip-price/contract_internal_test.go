package main

import (
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/global"
)

// publicAddress is the first account of anvil.
const publicAddress = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266"

// plainAddress returns an address that repeats a digit.
func plainAddress(digit int) string { return "0x" + strings.Repeat(fmt.Sprint(digit), 40) }

// hexOfMember returns the address of a member of a folder, as data has it.
func hexOfMember(t *testing.T, dir, name string) string {
	t.Helper()
	line := regexp.MustCompile(`0x(\w+).*# ` + name + `\n`)
	return strings.ToLower(line.FindStringSubmatch(readFile(t, filepath.Join(dir, "roster.txt")))[1])
}

func changeOrg(t *testing.T, dir, flags string) {
	t.Helper()
	expect(t, 0, "", "", "", orgChangeArgs(dir, flags)...)
}

func feedArgs(address, rpc string) []string {
	return []string{"contract", "feed", address, "--pair", "ETH-USD", "--rpc", rpc}
}

func TestContractFollowsRoster(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgFolder(t)
	address := chain.deploy(dir)
	expect(t, 0, "matches the roster", "", "", chain.checkArgs(dir, address, "--owner", chainOwner)...)
	date := global.RFC3339(time.Now().Add(48 * time.Hour).UTC())
	for _, step := range []struct{ change, difference string }{
		{"--add a --remove node1 --at " + date, "from " + date + ", the contract is missing signer a (0x"},
		{"--quorum 4 --at +24h", "has a quorum of 3 instead of 4"},
		{"--cancel " + date, "that is not in the roster"},
	} {
		changeOrg(t, dir, step.change)
		expect(t, exitFailure, step.difference, "differs", "", chain.checkArgs(dir, address)...)
		expect(t, exitFailure, `"function":"schedule"`, "", "", chain.checkArgs(dir, address, "--json")...)
		data := expect(t, exitFailure, "0x", step.difference, "", chain.checkArgs(dir, address, "--data")...)
		chain.send(address, data)
		const nothing = `"differences":[],"warnings":[],"calls":[]`
		expect(t, 0, nothing, "", "", chain.checkArgs(dir, address, "--json")...)
	}
	other := chain.deploy(dir)
	chain.send(other, expect(t, 0, "0x", "1. Send before", "", "contract", "schedule", dir))
	expect(t, 0, "", "", "", chain.checkArgs(dir, other)...)
}

// A script must not send a call that has to wait, or that brings back a key which may be stolen.
func TestContractDataHoldsBack(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	for change, revoke := range map[string]bool{"--at +400d": false, "--at +2h": true} {
		dir := newOrgFolder(t)
		address := chain.deploy(dir)
		changeOrg(t, dir, "--add a --remove node1 "+change)
		want := "Call 1 and later calls are not printed"
		if revoke {
			data := expect(t, 0, "", "stop the nodes", "", "contract", "revoke", dir, "--stolen", "node1")
			chain.send(address, data)
			want = "no call includes it"
		}
		args := chain.checkArgs(dir, address, "--data")
		if data := expect(t, exitFailure, "", want, "", args...); data != "" {
			t.Errorf("%s: %s", change, data)
		}
	}
}

func TestContractDiffersOtherwise(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgFolder(t)
	address := chain.deploy(dir)
	feed := chain.create(expect(t, 0, "", "", "", "contract", "feed", address, "--pair", "ETH-USD"))
	file := filepath.Join(dir, "roster.txt")
	for _, c := range []struct {
		args           []string
		code           int
		stdout, stderr string
	}{
		{chain.checkArgs(dir, address, "--network", "other"), exitFailure, `"acme", not "other"`, ""},
		{chain.checkArgs(newOrgFolder(t), address, "--network", "x", "--json"), exitFailure, `"calls":[]`, ""},
		{chain.checkArgs(dir, address, "--owner", plainAddress(2)), exitFailure, "transferOwnership", ""},
		{chain.checkArgs(dir, address, "--interval", "1m"), exitFailure, "maxAge is 660 s instead of 120 s", ""},
		{chain.checkArgs(file, address, "--quorum", "3"), 0, "maxAge was not checked", ""},
		{chain.checkArgs(dir, feed), exitFailure, "", "is not a GossipPrice"},
		{chain.checkArgs(dir, plainAddress(2)), exitFailure, "", "no contract at"},
		{feedArgs(feed, chain.url), exitFailure, "", "is not a GossipPrice"},
	} {
		expect(t, c.code, c.stdout, c.stderr, "", c.args...)
	}
	_, err := chain.ask("GossipPrice", address, "renounceOwnership")
	chain.check(err)
	expect(t, exitFailure, "has no owner", "", "", chain.checkArgs(dir, address, "--interval", "1m")...)
}

// Editing a Solidity comment changes the bytecode's metadata hash, so no command may depend on the exact code.
func TestContractWithOtherMetadataHash(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgFolder(t)
	address := chain.deployRelease("2ebcaa2", dir)
	expect(t, 0, `"first_release":false`, "", "", chain.checkArgs(dir, address, "--json")...)
	chain.create(expect(t, 0, "0x", "", "", feedArgs(address, chain.url)...))
}

// A pending owner can take over at any time, by calling acceptOwnership.
func TestContractCheckReportsPendingOwner(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgFolder(t)
	stranger := common.HexToAddress(plainAddress(2))
	pending := stranger.Hex() + " is the pending owner"
	for _, address := range []string{
		chain.deploy(dir), chain.deployRelease("2ebcaa2", dir), chain.deployFirstRelease(dir),
	} {
		_, err := chain.ask("GossipPrice", address, "transferOwnership", stranger)
		chain.check(err)
		expect(t, exitFailure, "* "+pending, "", "", chain.checkArgs(dir, address, "--owner", chainOwner)...)
		expect(t, 0, "WARNING: "+pending, "", "", chain.checkArgs(dir, address)...)

		_, err = chain.ask("GossipPrice", address, "transferOwnership", common.Address{})
		chain.check(err)
		expect(t, 0, `"warnings":[]`, "", "", chain.checkArgs(dir, address, "--owner", chainOwner, "--json")...)
	}
}

func TestContractOfFirstRelease(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgFolder(t)
	address := chain.deployFirstRelease(dir, "--max-age", "1h")
	data := expect(t, exitFailure, "0x", "v1 contract", "", chain.checkArgs(dir, address, "--data")...)
	chain.send(address, data)
	expect(t, 0, "v1 contract", "", "", chain.checkArgs(dir, address)...)
	changeOrg(t, dir, "--add a --at 2126-12-24")
	const window = "price from round 2126-12-24T00:00:00Z or later:\n   configure(["
	expect(t, exitFailure, window, "", "", chain.checkArgs(dir, address)...)
	expect(t, exitFailure, "", "deploy a new one", "", feedArgs(address, chain.url)...)
}

// The contract has no key that has left, that comes later, or that leaves with the next round.
func TestContractDeploysPresentMembers(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	in := func(d time.Duration) string { return global.RFC3339(time.Now().Add(d).UTC()) }
	list := strings.Join([]string{
		plainAddress(9), plainAddress(2) + " until=" + in(-time.Hour), plainAddress(3) + " from=" + in(time.Hour),
		plainAddress(4) + " from=" + in(-time.Hour), plainAddress(5) + " until=" + in(time.Minute), plainAddress(6),
	}, ",")
	flags := []string{list, "--quorum", "3", "--network", "acme", "--interval", "7m", "--heartbeat", "1h"}
	got, err := chain.ask("GossipPrice", chain.deploy(flags...), "settings")
	want := fmt.Sprintf("[[%s %s %s] 3 3840]", plainAddress(4), plainAddress(6), plainAddress(9))
	if err != nil || fmt.Sprint(got) != want {
		t.Errorf("settings %v, %v, want %s", got, err, want)
	}
	command := append([]string{"contract", "deploy", "--owner", plainAddress(9)}, flags...)
	for _, words := range []string{"The roster changes at", "a key is removed then", "the owner is also a member"} {
		expect(t, 0, "", words, "", command...)
	}
}

func TestContractReadsHeartbeat(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"GP_HEARTBEAT=2h":                            "maxAge 660 s",
		"GP_DEVIATIONTHRESHOLD=1%":                   "maxAge 3660 s",
		"GP_DEVIATIONTHRESHOLD=1%\nGP_HEARTBEAT=24h": "maxAge 86460 s",
	} {
		dir := newOrgFolder(t)
		file := filepath.Join(dir, "network.env")
		if err := os.WriteFile(file, []byte(readFile(t, file)+settings+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		expect(t, 0, "", want, "", "contract", "deploy", dir, "--owner", chainOwner)
	}
}

func TestContractFeed(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	address := chain.deploy(newOrgFolder(t))
	args := []string{"contract", "feed", address, "--pair", "btc/eth", "--decimals", "18", "--rpc", chain.url}
	feed := chain.create(expect(t, 0, "0x", "BTC-ETH", "", args...))
	answers := map[string]string{"description": "BTC-ETH", "decimals": "18", "gossipPrice": address}
	for function, want := range answers {
		if got, err := chain.ask("PriceFeed", feed, function); err != nil || fmt.Sprint(got[0]) != want {
			t.Errorf("%s: %v, %v, want %s", function, got, err, want)
		}
	}
}

// No data has a stolen key, although the roster keeps it for a round, and has a later change that named it.
func TestContractRevoke(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgFolder(t)
	address := chain.deploy(dir)
	changeOrg(t, dir, "--add later --at +48h")
	revoke := []string{"contract", "revoke", dir, "--stolen", "node1,node2,node3"}
	expect(t, exitFailure, "", "first replace each stolen key", "", revoke...)
	changeOrg(t, dir, "--remove node1,node2,node3 --add a,b,c --at now")
	expect(t, exitFailure, "", "may be forged", "", append(revoke, "--keep-prices")...)
	expect(t, 0, `"function":"revoke"`, "", "", append(revoke, "--json")...)
	one := []string{"contract", "revoke", dir, "--stolen", "0x" + hexOfMember(t, dir, "node1")}
	expect(t, 0, "", "or add --keep-prices", "", one...)

	data := expect(t, 0, "0x", "Send this configure call immediately", "", append(one, "--keep-prices")...)
	chain.send(chain.deployFirstRelease(dir), data)
	data += expect(t, 0, "0x", "clears all stored prices", "", revoke...)
	chain.send(address, data)
	plans := expect(t, exitFailure, "0x", "is missing signer later", "", chain.checkArgs(dir, address, "--data")...)
	chain.send(address, plans)
	for _, name := range []string{"node1", "node2", "node3"} {
		if strings.Contains(data+plans, hexOfMember(t, dir, name)) {
			t.Errorf("the data has %s", name)
		}
	}
}

// Members may share a name, or its first word. The command that `org change` prints works all the same.
func TestContractRevokeWithSharedName(t *testing.T) {
	t.Parallel()
	dir := newOrgFolder(t)
	stolen := hexOfMember(t, dir, "node1")
	changeOrg(t, dir, "--quorum 4 --at +48h") // writes the roster's copy
	names := strings.NewReplacer("# node1", "# Acme Berlin", "# node2", "# Acme Paris")
	for _, name := range []string{"roster.txt", ".roster/roster.txt"} {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(names.Replace(readFile(t, file))), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	steps := expect(t, 0, "", "", "", orgChangeArgs(dir, "--add b --remove 0x"+stolen+" --at now")...)
	printed := regexp.MustCompile(`--stolen (.*)`).FindStringSubmatch(steps)[1]
	for _, word := range []string{printed, "Acme Berlin"} {
		data := expect(t, 0, "0x", "", "", "contract", "revoke", dir, "--stolen", word)
		if strings.Contains(data, stolen) {
			t.Errorf("--stolen %s: the data has the key", word)
		}
	}
	expect(t, exitUsage, "", "is ambiguous", "", "contract", "revoke", dir, "--stolen", "Acme")
}

// An empty flag is often a variable that was not set. Then check must not judge the relay's contract instead.
// This test sets the environment, so it does not run in parallel.
func TestContractRefusesEmptyFlags(t *testing.T) {
	chain := newTestChain(t)
	dir := newOrgFolder(t)
	address := chain.deploy(dir)
	t.Setenv("GP_RELAYRPC", chain.url)
	t.Setenv("GP_RELAYCONTRACT", address)
	expect(t, 0, "matches the roster", "", "", "contract", "check", dir)
	for _, flag := range []string{"--contract", "--rpc", "--owner", "--network"} {
		expect(t, exitUsage, "", flag, "", "contract", "check", dir, flag, "")
	}
	t.Setenv("GP_RELAYCONTRACT", "0x12")
	expect(t, exitUsage, "", ": GP_RELAYCONTRACT: ", "", "contract", "check", dir)
	expect(t, exitUsage, "", ": --contract: ", "", "contract", "check", dir, "--contract", "0x12")
	expect(t, exitUsage, "", "--rpc", "", feedArgs(address, "")...)
	expect(t, exitUsage, "", "--pair is required", "", "contract", "feed", address, "--pair", "")
}

// `calldata` suits both contracts, and the data of `contract revoke` drops its price.
func TestCalldataOnBothContracts(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	rows, members := rowsWithQuorums(t, 3)
	flags := []string{writeRosterText(t, members), "--quorum", "3", "--network", "acme", "--interval", "1m"}
	data := expect(t, 0, "0x", "", jsonOf(t, rows), "calldata", "-")
	word := rows[0].Price.Word()
	want := new(big.Int).SetBytes(word[:]).String()
	address := chain.deploy(flags...)
	for _, contract := range []string{chain.deployFirstRelease(flags...), address} {
		chain.setTime(first().Add(10 * time.Second))
		chain.send(contract, data)
		chain.setTime(first().Add(20 * time.Second))
		got, err := chain.ask("GossipPrice", contract, "latest", "ETH-USD")
		if err != nil || fmt.Sprint(got[0]) != want {
			t.Errorf("latest: %v, %v, want %s", got, err, want)
		}
	}
	flags[0] = writeRosterText(t, members+plainAddress(2)+" until=2026-01-01\n")
	revoke := append([]string{"contract", "revoke", "--stolen", plainAddress(2)}, flags...)
	chain.send(address, expect(t, 0, "0x", "", "", revoke...))
	if got, err := chain.ask("GossipPrice", address, "latest", "ETH-USD"); err == nil {
		t.Errorf("latest after revoke: %v", got)
	}
}

func TestContractRefusesInput(t *testing.T) {
	t.Parallel()
	key := strings.Repeat("ab", 32)
	three := plainAddress(2) + "," + plainAddress(3) + "," + plainAddress(4)
	words := strings.NewReplacer(
		"DIR", newOrgFolder(t), "OWNER", chainOwner, "PUBLIC", publicAddress, "ZERO", plainAddress(0), "KEY", key,
		"THREE", three, "LOWERED", writeRosterText(t, three+"\nquorum=2\nquorum=1 from=2126-01-01\n"),
		"FLAGS", "--owner "+chainOwner+" --network a --interval 1m")
	for line, want := range map[string]struct {
		code   int
		stderr string
	}{
		"":                                       {exitUsage, "start with 'contract deploy"},
		"deploy DIR":                             {exitUsage, "--owner: want an address"},
		"deploy DIR --owner KEY":                 {exitUsage, "--owner: want an address"},
		"deploy DIR --owner ZERO":                {exitUsage, "zero address"},
		"deploy DIR --owner PUBLIC":              {exitFailure, "pass --test-chain"},
		"deploy DIR --owner PUBLIC --test-chain": {0, "WARNING: publicly known"},
		"deploy DIR FLAGS --max-age 0":           {exitUsage, "from 1s to 25h"},
		"deploy DIR FLAGS --max-age 25h1s":       {exitUsage, "from 1s to 25h"},
		"deploy DIR FLAGS --max-age 25h":         {0, "maxAge 90000 s"},
		"deploy DIR FLAGS --max-age 1m":          {0, "WARNING: maxAge"},
		"deploy DIR FLAGS --quorum 4":            {exitUsage, "org change --quorum"},
		"deploy DIR FLAGS --network A/B":         {exitUsage, "invalid --network"},
		"deploy . FLAGS":                         {exitUsage, "is not a directory created by 'org new'"},
		"deploy KEY FLAGS":                       {exitUsage, "(hidden"},
		"deploy THREE FLAGS":                     {exitUsage, "pass --quorum"},
		"deploy THREE,quorum=2 FLAGS --quorum 3": {exitUsage, "omit --quorum"},
		"deploy THREE,quorum=2 FLAGS --quorum 2": {0, "quorum 2"},
		"deploy THREE FLAGS --quorum 4":          {exitUsage, "lower the quorum"},
		"deploy THREE FLAGS --quorum 1":          {exitFailure, "raise it to 2"},
		"deploy THREE,ZERO FLAGS --quorum 3":     {exitFailure, "zero address"},
		"deploy THREE,PUBLIC FLAGS --quorum 3":   {exitFailure, "key for member " + publicAddress},
		"deploy THREE,quorum=2 --owner OWNER":    {exitUsage, "--network is required"},
		"feed KEY":                               {exitUsage, "want an address"},
		"feed OWNER --pair A-B --decimals 19":    {exitUsage, "from 0 to 18"},
		"feed OWNER --pair ether":                {exitUsage, "want a pair"},
		"check DIR":                              {exitUsage, "contract schedule"},
		"check DIR --rpc ws://KEY":               {exitUsage, "--rpc"},
		"check DIR --rpc http://[::1]:1":         {exitUsage, "--contract or GP_RELAYCONTRACT is required"},
		"schedule DIR":                           {exitFailure, "no upcoming changes"},
		"revoke DIR":                             {exitUsage, "--stolen: list the names"},
		"revoke DIR --stolen node9":              {exitUsage, `no member "node9"`},
		"revoke DIR --stolen KEY":                {exitUsage, "(hidden"},
		"revoke THREE,quorum=2 --stolen OWNER":   {exitUsage, "or --max-age is required"},
		"schedule LOWERED":                       {exitFailure, "raise it to 2"},
	} {
		args := strings.Fields("contract " + words.Replace(line))
		code, stdout, stderr := gp(t, "", args...)
		hasData := stdout != ""
		if code != want.code || hasData != (code == 0) || !strings.Contains(stderr, want.stderr) {
			t.Errorf("%s: exit code %d, want %v\nstdout: %.80s\nstderr: %s", line, code, want, stdout, stderr)
		}
		if strings.Contains(stderr, key) {
			t.Errorf("%s shows the key: %s", line, stderr)
		}
	}
}

func TestContractBoundsAnswer(t *testing.T) {
	t.Parallel()
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":"0x%s"}`, strings.Repeat("00", 1<<20))
	}))
	defer provider.Close()
	expect(t, exitFailure, "", "exceeds 1 MiB", "", feedArgs(chainOwner, provider.URL)...)
}

// TestContractHidesRPC sets the environment, so it does not run in parallel.
func TestContractHidesRPC(t *testing.T) {
	const secret = "the-key-of-the-provider"
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "unknown project "+secret, http.StatusUnauthorized)
	}))
	defer provider.Close()
	dir := newOrgFolder(t)
	t.Setenv("GP_RELAYCONTRACT", chainOwner)
	expectHidden := func(want string) {
		t.Helper()
		code, stdout, stderr := gp(t, "", "contract", "check", dir)
		if code != exitFailure || !strings.Contains(stderr, want) || strings.Contains(stdout+stderr, secret) {
			t.Errorf("exit code %d, want %q and no secret: %s%s", code, want, stdout, stderr)
		}
	}
	t.Setenv("GP_RELAYRPC", "rpc.example/"+secret)
	expectHidden("GP_RELAYRPC")
	t.Setenv("GP_RELAYRPC", provider.URL+"/"+secret)
	expectHidden("401")
	t.Setenv("GP_RELAYRPC_FILE", writeRosterText(t, provider.URL+"/"+secret+"\n"))
	expectHidden("not both")
	t.Setenv("GP_RELAYRPC", "")
	expectHidden("401")
}
