package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
)

func (c *testChain) pauseArgs(command, address, pair string, more ...string) []string {
	return append([]string{"contract", command, "--pair", pair, "--rpc", c.url, "--contract", address}, more...)
}

func TestContractPauseHidesAPairUntilItIsResumed(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	rows, members := rowsWithQuorums(t, 3)
	source := writeRosterText(t, members+"quorum=3\n")
	address := chain.addFeeds(chain.deploy(source, "--network", "acme", "--interval", "1m"), "ETH-USD")
	chain.setTime(first().Add(10 * time.Second))
	chain.send(address, expect(t, 0, "0x", "", jsonOf(t, rows), "calldata", "-"))
	chain.setTime(first().Add(20 * time.Second))
	_, err := chain.query("GossipPrice", address, "setGuardian", common.HexToAddress(repeatedAddress(2)))
	chain.check(err)
	pause, resume := chain.pauseArgs("pause", address, "ETH-USD"), chain.pauseArgs("resume", address, "ETH-USD", "--nothing-wrong")
	expect(t, exitFailure, "", "ETH-USD is not paused", "", resume...)

	chain.send(address, expect(t, 0, "0x", "guardian, "+repeatedAddress(2)+", or the owner, "+chainOwner, "", pause...))
	if got, err := chain.query("GossipPrice", address, "latest", "ETH-USD"); err == nil {
		t.Errorf("latest() during the pause = %v, want a revert", got)
	}
	expect(t, 0, "0x", "already paused", "", pause...)
	check := chain.checkArgs(source, address, "--network", "acme", "--interval", "1m")
	stored := "ETH-USD  " + rows[0].Price.String() + ", …s old"
	expect(t, 0, "guardian "+repeatedAddress(2)+"\n…"+stored+"…\nWARNING: ETH-USD is paused", "", "", check...)
	expect(t, 0, `"paused":true,"price":"`+rows[0].Price.String()+`"…"age_seconds":`, "", "", append(check, "--json")...)

	round, before := global.RFC3339(first()), global.RFC3339(first().Add(-time.Second))
	wrong := func(from, until string) []string {
		return chain.pauseArgs("resume", address, "ETH-USD", "--wrong-from", from, "--wrong-until", until)
	}
	stillWrong := append(wrong(round, round), "--url", nodeWithPrices(t, map[string]string{"ETH-USD": "2000"}))
	expect(t, 0, "0x", "ETH-USD  no price\n…the nodes' 2000 is right.\n…from "+round+" through "+round, "", stillWrong...)
	expect(t, 0, "0x", stored, "", wrong(before, before)...)
	expect(t, exitFailure, "", "after the chain's latest block", "", wrong(round, global.RFC3339(first().Add(time.Minute)))...)
	chain.send(address, expect(t, 0, "0x", "from the owner, "+chainOwner+".\n…\n  "+stored, "", resume...))
	_, err = chain.query("GossipPrice", address, "latest", "ETH-USD")
	chain.check(err)
	if stdout := expect(t, 0, "matches the roster", "", "", check...); strings.Contains(stdout, "paused") {
		t.Errorf("after the resume, contract check printed:\n%s", stdout)
	}
}

// The pair may have been removed from GP_PAIRS, and a guardian may not have the network's directory.
func TestContractPauseAcceptsOnlyAKnownPair(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithPairs(t, "BTC-USD")
	node := nodeWithInputs(t, newOrgWithPairs(t, derivedPairs), "")
	address := chain.deploy(dir)
	expect(t, exitUsage, "", "doesn't sign BTC-USD", "", chain.pauseArgs("pause", address, "BTC-USD")...)
	expect(t, exitUsage, "", "doesn't sign ETH-USD", "", chain.pauseArgs("pause", address, "ETH-USD", dir)...)
	chain.send(address, expect(t, 0, "0x", "", "", chain.pauseArgs("pause", address, "BTC-USD", dir)...))
	expect(t, 0, `"function":"resume","pair":"BTC-USD"`, "", "", chain.pauseArgs("resume", address, "BTC-USD", "--nothing-wrong", "--json", "--url", node)...)
}

func TestContractPauseRejectsTheWrongContractButNotAnUnreachableOne(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgDir(t)
	address := chain.addFeeds(chain.deploy(dir), "ETH-USD")
	for wrong, want := range map[string]string{
		chain.deploy(dir, "--network", "other"): `belongs to network "other"`,
		repeatedAddress(9):                      "no contract",
		chain.createView(expect(t, 0, "0x", "", "", feedArgs(address, chain.url)...)): "is not a GossipPrice",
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

const derivedPairs = "AVG-USD,BTC-USD,ETH-USD,LST-USD,USDT-USD"

const derivedFeeds = `
sources:
  staking: {url: "https://staking.example/rate?key=${KEY}", price: $.rate, pair: LST-ETH}
pairs:
  ETH-USD: {sources: [coinbase, kraken, "binance:USDT"]}
  BTC-USD: {}
  USDT-USD: {}
  LST-USD: {sources: ["staking:ETH"]}
  AVG-USD: {average: LST-USD, window: 1h}
`

func newOrgWithDerivedPairs(t *testing.T) string {
	t.Helper()
	dir := newOrgWithPairs(t, derivedPairs+"\nGP_SHAREDFEEDS=true")
	if err := os.WriteFile(filepath.Join(dir, "feeds.yaml"), []byte(derivedFeeds), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestContractPauseIncludesDerivedPairs(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithDerivedPairs(t)
	address := chain.deploy(dir)
	for flags, want := range map[string]string{
		"ETH-USD":                `pauseMany(["ETH-USD", "LST-USD", "AVG-USD"])`,
		"LST-USD,btc/usd":        `pauseMany(["BTC-USD", "LST-USD", "AVG-USD"])`,
		"ETH-USD --only":         `pause("ETH-USD")`,
		"ETH-USD,BTC-USD --only": `pauseMany(["BTC-USD", "ETH-USD"])`,
		"AVG-USD":                `pause("AVG-USD")`,
		"USDT-USD":               `pause("USDT-USD")`,
		"ALL":                    `pauseMany(["AVG-USD", "BTC-USD", "ETH-USD", "LST-USD", "USDT-USD"])`,
	} {
		words := strings.Fields(flags)
		expect(t, 0, "0x", want, "", chain.pauseArgs("pause", address, words[0], append(words[1:], dir)...)...)
	}
	expect(t, 0, "0x", "doesn't pause ETH-USD", "", chain.pauseArgs("pause", address, "USDT-USD", dir)...)
	chain.check(os.WriteFile(filepath.Join(dir, "feeds.yaml"), []byte("pears: {}"), 0o600))
	expect(t, exitUsage, "", "feeds.yaml", "", chain.checkArgs(dir, address)...)
	chain.check(os.Remove(filepath.Join(dir, "feeds.yaml")))
	expect(t, 0, "matches the roster", "", "", chain.checkArgs(dir, address)...)
	expect(t, exitUsage, "", "feeds.yaml", "", chain.pauseArgs("pause", address, "ETH-USD", dir)...)
	expect(t, 0, "0x", "", "", chain.pauseArgs("pause", address, "all", dir)...)
}

// An average stays wrong until the wrong prices have left its window.
func TestContractResumeKeepsAnAveragePausedForItsWindow(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithDerivedPairs(t)
	address := chain.addFeeds(chain.deploy(dir), "ETH-USD", "LST-USD", "AVG-USD")
	chain.send(address, expect(t, 0, "0x", "", "", chain.pauseArgs("pause", address, "ETH-USD", dir)...))
	wrong := time.Now().Add(-2 * time.Hour).Truncate(time.Hour)
	resume := func(pairs string, until time.Time) []string { // the first time is within a round
		return chain.pauseArgs("resume", address, pairs, dir,
			"--wrong-from", global.RFC3339(wrong.Add(-time.Minute)), "--wrong-until", global.RFC3339(until))
	}
	end := "until " + global.RFC3339(wrong.Add(time.Hour))
	expect(t, exitFailure, "", end, "", resume("all", wrong)...)
	expect(t, exitFailure, "", "resume that pair first", "", resume("AVG-USD", wrong)...)
	call := fmt.Sprintf(`resume(["ETH-USD", "LST-USD"], %d, %d, 3)`, wrong.Unix()-600, wrong.Unix())
	expect(t, 0, "0x", "doesn't resume AVG-USD", "", resume("ETH-USD,LST-USD", wrong)...)
	chain.send(address, expect(t, 0, "0x", call, "", resume("ETH-USD,LST-USD", wrong)...))
	expect(t, exitFailure, "", end, "", resume("AVG-USD", wrong)...)
	expect(t, exitFailure, "", end, "", chain.pauseArgs("resume", address, "AVG-USD", dir, "--nothing-wrong")...)
	chain.send(address, expect(t, 0, "0x", "", "", resume("all", wrong.Add(time.Hour))...))
	expect(t, exitFailure, "", "is not paused", "", resume("all", wrong)...)
}

// nodeWithInputs returns the URL of a node that has the directory's settings, and derivedFeeds if it has several pairs.
func nodeWithInputs(t *testing.T, dir, network string) string {
	t.Helper()
	directory, err := cli.ReadDirectory(dir)
	if err != nil {
		t.Fatal(err)
	}
	if len(directory.Pairs) > 1 {
		directory.FeedsFile = filepath.Join(t.TempDir(), "feeds.yaml")
		err = errors.Join(os.WriteFile(directory.FeedsFile, []byte(derivedFeeds), 0o600), directory.ReadFeedsWithoutSecrets())
	}
	if err != nil {
		t.Fatal(err)
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(api.Inputs{Network: cmp.Or(network, directory.Network), Pairs: directory.Inputs()})
	}))
	t.Cleanup(node.Close)
	return node.URL
}

func TestContractPauseAndResumeAskANodeIfOnlyTheNodesHaveTheFeedsFile(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithPairs(t, derivedPairs)
	node := nodeWithInputs(t, dir, "")
	address := chain.addFeeds(chain.deploy(dir), "ETH-USD", "LST-USD", "AVG-USD")
	pause := chain.pauseArgs("pause", address, "ETH-USD", dir, "--url", node)
	chain.send(address, expect(t, 0, "0x", `pauseMany(["ETH-USD", "LST-USD", "AVG-USD"])`, "", pause...))

	wrong := global.RFC3339(time.Now().Add(-2 * time.Hour))
	resume := chain.pauseArgs("resume", address, "all", dir, "--url", node, "--wrong-from", wrong, "--wrong-until", wrong)
	expect(t, exitFailure, "", "AVG-USD is derived from wrong prices of LST-USD", "", resume...)
}

func TestContractPauseAndResumeNeverGuessThatNoPairIsDerived(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithPairs(t, derivedPairs)
	otherNetwork := nodeWithInputs(t, dir, "other")
	withoutTheRoute := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(withoutTheRoute.Close)
	address := chain.addFeeds(chain.deploy(dir), "ETH-USD", "LST-USD")
	incomplete := chain.pauseArgs("pause", address, "ETH-USD", dir, "--url", nodeWithInputs(t, newOrgDir(t), ""))
	expect(t, exitUsage, "", "the node doesn't sign AVG-USD", "", incomplete...)
	unconfirmed := []string{"contract", "pause", "--pair", "ETH-USD", "--url", withoutTheRoute.URL}
	expect(t, exitUsage, "", "can't tell", "", unconfirmed...) // neither a directory nor a contract
	const advice = "--url…GP_FEEDS"
	for _, node := range []string{otherNetwork, withoutTheRoute.URL, nodeWithPrices(t, nil)} {
		pause := chain.pauseArgs("pause", address, "ETH-USD", "--url", node)
		expect(t, exitUsage, "", advice+"…\n…\n…--only", "", append(pause, dir)...)
		expect(t, exitUsage, "", advice+"…\n…\n…--only", "", pause...) // only the contract shows that there are other pairs
		chain.send(address, expect(t, 0, "0x", "", "", append(pause, "--only")...))
		expect(t, exitUsage, "", advice, "", chain.pauseArgs("resume", address, "ETH-USD", dir, "--url", node, "--nothing-wrong")...)
	}
}

func TestContractResumeReadsAFeedsFileThatTheSettingsDoNotName(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithPairs(t, derivedPairs)
	chain.check(os.WriteFile(filepath.Join(dir, "feeds.yaml"), []byte(derivedFeeds), 0o600))
	address := chain.addFeeds(chain.deploy(dir), "LST-USD", "AVG-USD")
	chain.send(address, expect(t, 0, "0x", "", "", chain.pauseArgs("pause", address, "LST-USD", dir)...))
	expect(t, exitFailure, "", "resume that pair first", "", chain.pauseArgs("resume", address, "AVG-USD", dir, "--nothing-wrong")...)
}

func TestContractPauseTrustsANodeWhereTheSendersCopyIsLacking(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithPairs(t, derivedPairs)
	node, address := nodeWithInputs(t, dir, ""), chain.deploy(dir)
	withFeeds := func(text string) string {
		dir := newOrgWithPairs(t, derivedPairs)
		chain.check(os.WriteFile(filepath.Join(dir, "feeds.yaml"), []byte(text), 0o600))
		return dir
	}
	for _, dirs := range [][]string{
		nil,
		{newOrgDir(t)}, // from before the other pairs were added
		{withFeeds("pairs: {}")},
		{withFeeds("pears: {}")},
		{newOrgWithPairs(t, derivedPairs+"\nGP_FEEDS=/etc/gossip-price-feeds/feeds.yaml")},
	} {
		args := chain.pauseArgs("pause", address, "ETH-USD", append(dirs, "--url", node)...)
		expect(t, 0, "0x", `pauseMany(["ETH-USD", "LST-USD", "AVG-USD"])`, "", args...)
	}
	expect(t, 0, "0x", `pauseMany(["AVG-USD", "BTC-USD"`, "", chain.pauseArgs("pause", address, "all", newOrgDir(t), "--url", node)...)
}

func TestContractResumeWithdrawsTheWrongRoundsOfAConvertedPairToo(t *testing.T) {
	t.Parallel()
	chain := newTestChain(t)
	dir := newOrgWithDerivedPairs(t)
	address := chain.addFeeds(chain.deploy(dir), "ETH-USD", "LST-USD")
	chain.send(address, expect(t, 0, "0x", "", "", chain.pauseArgs("pause", address, "ETH-USD", dir)...))
	wrong := global.RFC3339(time.Now().Add(-2 * time.Hour).Truncate(time.Hour))
	resume := func(pair string) []string {
		return chain.pauseArgs("resume", address, pair, dir, "--wrong-from", wrong, "--wrong-until", wrong)
	}
	expect(t, exitFailure, "", "resume that pair first", "", resume("LST-USD")...)
	chain.send(address, expect(t, 0, "0x", "", "", resume("ETH-USD")...))
	expect(t, exitFailure, "", "--wrong-until "+wrong, "", chain.pauseArgs("resume", address, "LST-USD", dir, "--nothing-wrong")...)
	chain.send(address, expect(t, 0, "0x", "", "", resume("LST-USD")...))
}
