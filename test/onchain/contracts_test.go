//go:build slow && unix

package onchain_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

const callLatest = `cast call $CONTRACT 'latest(string)(uint256,uint256,uint256)' ETH-USD`

// matchesRoster is in the output of 'contract check' only if it finds no difference.
const matchesRoster = "matches the roster"

// operator runs the commands of a guide.
type operator struct {
	*shell
	page  *page
	nodes map[string]func() // the function that stops each node
}

// The test runs every command block in docs/guides/contracts.md in order, and the consumers in docs/guides/solidity.md.
// Its chain has the oldest supported rules. The consortium's and the TypeScript client's tests use anvil's default.
func TestContractGuidesWorkEndToEnd(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	guide := openPage(t, s.read("../../docs/guides/contracts.md"))
	o := &operator{shell: s, page: guide, nodes: map[string]func(){}}
	o.startNetwork("BTC-USD", "SOL-USD")
	neverPushed := o.latestRound()
	o.deploy(berlinRules)
	o.pushFirstPrice()
	o.readFromSolidity()
	o.transferToMultisig()
	o.settle(neverPushed)
	o.run("cast send $(fees) $CONTRACT $(gossip-price contract check acme --max-age 3m --data) --private-key $KEY")
	o.changeRoster()
	o.revoke()
	o.expect(o.run("cast call $CONTRACT 'settings()(address[],uint8,uint32)'"), "\n180\n") // both kept the raised maxAge

	for _, text := range []string{"setGuardian", "contract pause", "contract resume", "handOver"} {
		guide.next(text) // TestLendersFollowEveryEmergencyAndAHandOver runs it
	}
}

func (o *operator) freeAddress() string { return fmt.Sprint("127.0.0.1:", cluster.FreePort(o.t)) }

// startNetwork starts a network with short rounds and recorded prices. node4 is the operator's own node.
// It signs ETH-USD and any other pairs that are given.
func (o *operator) startNetwork(others ...string) {
	source := o.freeAddress()
	o.start("gossip-price replay-prices --step 1s --addr " + source + " --also=" + strings.Join(others, ","))
	o.run("GP_PRICEURL=http://" + source)
	o.createNetwork()
	o.startNodes(append([]string{"ETH-USD"}, others...))
}

func (o *operator) startNodes(pairs []string) {
	o.run("echo GP_PAIRS=" + strings.Join(pairs, ",") + " >>acme/network.env")
	for _, name := range []string{"bootstrap", "node1", "node2", "node3", "node4"} {
		o.nodes[name] = o.start("sh acme/local.sh " + name)
	}
}

// createNetwork creates acme, whose nodes get their prices from $GP_PRICEURL.
func (o *operator) createNetwork() {
	api := o.freeAddress()
	o.run(fmt.Sprintf(`gossip-price org new acme
		printf '%%s\n' GP_FETCHPRICEINTERVAL=2s GP_SETTLEPERIOD=1s GP_FLUSHINTERVAL=1s >>acme/network.env
		sed -i.old 's/^GP_APIADDR=/[ "$1" = node4 ] || &/' acme/local.sh
		BOOTSTRAP_PORT=%d GP_SOURCES=coinbase GP_APIADDR=%s GP_RELAYNODES=http://%[2]s`,
		cluster.FreePort(o.t), api))
}

// The rules of a chain, as flags for anvil.
const (
	defaultRules = ""
	berlinRules  = "--hardfork berlin" // without EIP-1559, PUSH0 and MCOPY
)

// startChain starts a chain, and runs the contract guide's first block, which is the page's next, with a funded key.
func (s *shell) startChain(rules string, guide *page) {
	port := cluster.FreePort(s.t)
	url := fmt.Sprint("http://127.0.0.1:", port)
	s.start(fmt.Sprintf("anvil --quiet --block-time 1 --port %d %s", port, rules))
	s.await("cast chain-id --rpc-url " + url)
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	s.run(guide.next("export ETH_RPC_URL", "https://RPC", url, "0xYOURKEY", fmt.Sprintf("%#x", key)))
	s.run("cast rpc anvil_setBalance $OWNER 0xffffffffffffffff")
	if rules == defaultRules {
		s.run(`[ "$(fees)" != --legacy ]`) // a legacy transaction would get stuck if the base fee rose
	}
}

func (o *operator) deploy(rules string) {
	o.startChain(rules, o.page)
	o.deployContract()
	o.run(o.page.next("contract feed"))
}

// deployContract deploys the contract with a feed for each pair, and returns what 'contract check' lists.
func (o *operator) deployContract() (listing string) {
	const maxCommands = 6
	block := o.page.next("contract deploy")
	o.latestRound() // the node's prices show whether 8 decimals are enough
	if commands := regexp.MustCompile(`\b(gossip-price|cast \w+|send) `).FindAllString(block, -1); len(commands) > maxCommands {
		o.t.Errorf("the deployment takes the commands %q, want at most %d", commands, maxCommands)
	}
	listing = o.run(block)
	o.expect(listing, matchesRoster)
	return listing
}

func (o *operator) pushFirstPrice() {
	o.await(o.page.next("calldata latest"))
	lines := strings.Split(o.await(o.page.next("latestRoundData")), "\n")
	price := strings.Fields(lines[0])[0]
	answer := strings.Fields(lines[4])[0]
	if len(price) != len(answer)+10 || !strings.HasPrefix(price, answer) {
		o.t.Errorf("the contract's price is %s and the feed's is %s, want the same value with 10 fewer decimals", price, answer)
	}
	o.checkPriceFeed()
	o.page.next("gossip-price relay") // startRelay runs this block
	o.startRelay()
}

// checkPriceFeed checks that the guide's PriceFeed returns the contract's price with all 18 decimals.
func (o *operator) checkPriceFeed() {
	o.t.Helper()
	block := o.latestBlock()
	want := o.number(atBlock(callLatest, block))
	data := o.run(atBlock("cast call $VIEW 'latestRoundData()(uint80,int256,uint256,uint256,uint80)'", block))
	if got := o.find(`\n(\d+)`, data); got != want {
		o.t.Errorf("the PriceFeed's price is %s, want %s", got, want)
	}
}

// relay is a running relay.
type relay struct {
	url  string
	stop func()
}

// startRelay funds and starts the guide's relay, which pushes every round.
func (o *operator) startRelay() *relay {
	payer := o.find(`0x\w{40}`, o.run("mkdir -p .gossip-price; gossip-price keygen --out .gossip-price/relay.key"))
	o.run("cast rpc anvil_setBalance " + payer + " 0xffffffffffffffff")
	api := o.freeAddress()
	command := o.guide("contracts", "gossip-price relay", "127.0.0.1:9001", api)
	return &relay{url: "http://" + api, stop: o.start("GP_RELAYHEARTBEAT=1s " + command)}
}

// readFromSolidity compiles, deploys and calls the consumer in the Solidity guide.
func (o *operator) readFromSolidity() {
	guide := openPage(o.t, o.read("../../docs/guides/solidity.md"))
	for name, text := range map[string]string{
		"Shop.sol":         guide.next("contract Shop"),
		"IGossipPrice.sol": o.read("../../deploy/contracts/IGossipPrice.sol"),
	} {
		o.check(os.WriteFile(filepath.Join(o.dir, name), []byte(text), 0o600))
	}
	// All recorded prices are between $3,000 and $3,999.
	if usd := o.runWithSolc(guide.next("forge inspect")); !regexp.MustCompile(`(?m)^3\d{21} `).MatchString(usd) {
		o.t.Errorf("toUsd(1 ether) printed %s, want $3,000 to $3,999 with 18 decimals", usd)
	}
	guide.next("oracle.read(") // TestConsumerAcceptsTypeScriptReports runs these two
	guide.next("client.report(")
	guide.next("contract Settlement") // settle runs this block
	// scripts/foundry.sh runs the remaining blocks: an excerpt from the example's tests, and the commands.
	example := o.read("../../docs/examples/foundry/test/Shop.t.sol")
	o.expect(regexp.MustCompile(`(?m)^ +`).ReplaceAllString(example, ""), guide.next("new MockGossipPrice"))
	guide.next("forge test")
}

func (o *operator) mustFail(script string) string {
	o.t.Helper()
	output, succeeded := o.try(script)
	if succeeded {
		o.t.Fatalf("%s\ngot success, want a failure:\n%s", script, output)
	}
	return output
}

// changeRoster replaces one member of four at a single date. Then the newcomer's signature must count.
func (o *operator) changeRoster() {
	differences, isEqual := o.try(o.page.next("org change", "+48h", "+20s"))
	if isEqual {
		o.t.Error("'contract check' passed before the change was scheduled on chain, want a failure")
	}
	o.expect(differences, "missing signer node5")
	o.start("sh acme/local.sh node5")
	o.expect(o.run(o.page.next("--data")), matchesRoster)

	text := o.read(filepath.Join(o.dir, "acme", "roster.txt"))
	until := regexp.MustCompile(`until=(2\S+) +# node1`).FindStringSubmatch(text)[1]
	date, err := time.Parse(time.RFC3339, until)
	o.check(err)
	o.awaitRoundAfter(date)
	o.nodes["node1"]()
	o.nodes["node2"]()
	o.awaitRoundAfter(time.Now())
	o.run("gossip-price contract check acme")
}

func (o *operator) awaitRoundAfter(date time.Time) {
	o.t.Helper()
	round := "$(" + callLatest + " | sed -n '2s/ .*//p')"
	o.await("[ " + round + " -gt " + strconv.FormatInt(date.Unix(), 10) + " ]")
}

func (o *operator) revoke() {
	o.expect(o.run(o.page.next("contract revoke")), receiptSucceeded)
	output, hasPrice := o.try(callLatest)
	if hasPrice {
		o.t.Errorf("latest() returned %s after the revocation, want it to revert", output)
	}
	o.expect(output, o.selector("NoPrice(string)"))
	o.expect(o.mustFail("cast call $FEED 'latestRoundData()'"), "execution reverted")
	o.run(`[ -z "$(gossip-price contract check acme --data)" ]`)
}

func (o *operator) expect(output, want string) {
	o.t.Helper()
	if !strings.Contains(output, want) {
		o.t.Fatalf("want %q in:\n%s", want, output)
	}
}
