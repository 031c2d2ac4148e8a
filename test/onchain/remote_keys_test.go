//go:build slow && unix

package onchain_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/kmstest"
)

const (
	remoteRound   = 5 * time.Second
	signerLatency = 100 * time.Millisecond
)

// One node signs with AWS's SDK and local-kms, one with SoftHSM, and two are released nodes. The quorum is three, so
// every price needs a remote signature. A relay signs with the mock of Google's KMS. Each remote signer hangs for a
// while, and no round may be lost.
func TestRemoteKeysSignAndRecoverFromOutage(t *testing.T) {
	t.Parallel()
	n := &remoteNetwork{shell: newShell(t), t: t}
	keys := []*kmstest.Key{kmstest.AWS(t), kmstest.SoftHSM(t)}
	relayKey := kmstest.Google(t)
	n.startNodes(keys)
	n.startRelay(relayKey)
	first := time.Now().Truncate(remoteRound).Add(remoteRound)
	n.awaitPush()

	for i, key := range keys {
		node := n.Nodes[1+i]
		key.SetDelay(time.Hour)
		t.Log(n.awaitSigner(node, health.Failing))
		if _, ready := node.Get("/readyz"); ready {
			t.Errorf("node %d is ready while its signer hangs, want it not ready", node.Number)
		}
		n.awaitPush()
		key.SetDelay(signerLatency)
		t.Log(n.awaitSigner(node, health.OK, health.Warning)) // it warns for the next 16 signatures, or if it is slow
		n.awaitReady(node)
		if metrics, _ := node.Get("/metrics"); !regexp.MustCompile(`signer_seconds_count{result="failed"} [1-9]`).MatchString(metrics) {
			t.Errorf("node %d counts no failed signatures in signer_seconds_count, want at least one", node.Number)
		}
	}
	n.awaitPush()
	n.checkRows(first)
}

func TestPKCS11GuideYieldsAnAddress(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	wrapper, err := filepath.Abs("../../deploy/pkcs11-sign.sh")
	s.check(err)
	s.run("echo 123456 >pin.txt")
	output := s.followKeysGuide(kmstest.SoftHSM(t), "--login", "--pin 123456", "/usr/local/bin/pkcs11-sign.sh", wrapper)
	if !regexp.MustCompile(`\naddress +0x\w{40}\n`).MatchString(output) {
		t.Errorf("want an address in:\n%s", output)
	}
}

// followKeysGuide runs the block that contains the first placeholder, with access to key's service.
func (s *shell) followKeysGuide(key *kmstest.Key, replacements ...string) string {
	blocks := blocksOf(s.read("../../docs/guides/keys.md"))
	block := blocks[slices.IndexFunc(blocks, func(b string) bool { return strings.Contains(b, replacements[0]) })]
	variables := slices.DeleteFunc(slices.Clone(key.Env), func(v string) bool { return strings.HasPrefix(v, "PATH=") })
	return s.run(fmt.Sprintf("(export '%s'\n%s)", strings.Join(variables, "' '"), strings.NewReplacer(replacements...).Replace(block)))
}

type remoteNetwork struct {
	*shell
	*cluster.Cluster
	t        *testing.T
	database string
}

// addressOf runs the keys guide's command.
func (n *remoteNetwork) addressOf(key *kmstest.Key) string {
	output := n.followKeysGuide(key, "awskms://ALIAS", key.Location)
	key.SetDelay(signerLatency)
	return regexp.MustCompile(`0x\w{40}`).FindString(output)
}

func (n *remoteNetwork) startNodes(remote []*kmstest.Key) {
	t, local := n.t, forge.Keys(n.t, 5)
	n.Cluster = cluster.NewDirect(t, strings.TrimSpace(n.run("command -v gossip-price")), local[0])
	roster := "quorum=3\n"
	for i, key := range remote {
		n.Add(local[1+i]).Set(slices.Concat(key.Env, []string{"GP_PRIVATEKEY=", "GP_REMOTEKEY=" + key.Location})...)
		roster += n.addressOf(key) + "\n"
	}
	const release = "4d813ca"
	for i := range 2 {
		node := n.Add(local[3+i])
		node.Program = filepath.Join(t.TempDir(), release)
		build := exec.CommandContext(t.Context(), "sh", "-euc", cluster.ReleaseScript(release), "build", node.Program)
		build.Dir = "../.."
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("build %s: %v\n%s", release, err, out)
		}
		roster += local[3+i].String() + "\n"
	}
	n.run("printf '" + roster + "' >roster.txt")
	n.database = "sqlite:" + filepath.Join(n.dir, "prices.db")
	n.Settings = append(n.Settings, "GP_SIGNERS="+filepath.Join(n.dir, "roster.txt"), "GP_DATABASEURL="+n.database,
		fmt.Sprint("GP_FETCHPRICEINTERVAL=", remoteRound), "GP_SETTLEPERIOD=2s", "GP_FLUSHINTERVAL=2s")
	n.StartAll()
	for _, node := range n.Nodes[1:] {
		n.awaitReady(node)
	}
}

func (n *remoteNetwork) startRelay(key *kmstest.Key) {
	port := cluster.FreePort(n.t)
	n.start(fmt.Sprint("anvil --quiet --block-time 1 --port ", port))
	n.run(fmt.Sprint("ETH_RPC_URL=http://127.0.0.1:", port))
	n.await("cast rpc anvil_setBalance " + n.addressOf(key) + " 0xffffffffffffffff")
	n.run(fmt.Sprintf(`OWNER=$(cast rpc eth_accounts | cut -d'"' -f2)
DATA=$(gossip-price contract deploy roster.txt --network %s --interval %s --owner $OWNER --test-chain)
TX=$(cast send --unlocked --from $OWNER --async --create $DATA)
GP_RELAYCONTRACT=$(cast receipt $TX contractAddress)
cast send --unlocked --from $OWNER $GP_RELAYCONTRACT 'addFeed(string,uint8)' ETH-USD 8`, cluster.Network, remoteRound))
	n.start(fmt.Sprintf("'%s' GP_RELAYREMOTEKEY=%s GP_RELAYRPC=$ETH_RPC_URL GP_RELAYNODES=%s GP_RELAYHEARTBEAT=1s "+
		"GP_RELAYMAXFEE=50 GP_RELAYMAXSPEND=1 GP_APIADDR=127.0.0.1:0 gossip-price relay",
		strings.Join(key.Env, "' '"), key.Location, n.Nodes[3].URL))
}

// awaitPush waits until the contract has the price of a round that starts after the call.
func (n *remoteNetwork) awaitPush() {
	n.await(fmt.Sprintf(`[ "$(cast call $GP_RELAYCONTRACT 'latest(string)(uint256,uint256,uint256)' ETH-USD | `+
		`awk 'NR == 2 {print $1}')" -gt %d ]`, time.Now().Unix()))
}

func (n *remoteNetwork) awaitReady(node *cluster.Process) {
	cluster.Eventually(n.t, time.Minute, fmt.Sprintf("node %d is ready", node.Number), func() bool {
		_, ready := node.Get("/readyz")
		return ready
	})
}

// awaitSigner waits for one of the states of a node's signer check, and returns its detail.
func (n *remoteNetwork) awaitSigner(node *cluster.Process, want ...health.State) (detail string) {
	cluster.Eventually(n.t, time.Minute, fmt.Sprintf("node %d's signer is %s", node.Number, want), func() bool {
		var response struct{ Checks []health.Check }
		body, _ := node.Get("/v1/checks")
		_ = json.Unmarshal([]byte(body), &response) // the caller retries
		return slices.ContainsFunc(response.Checks, func(c health.Check) bool {
			detail = c.Detail
			return c.Name == "signer" && slices.Contains(want, c.State)
		})
	})
	return detail
}

// checkRows checks that every round since first has one row, and that the rows verify.
func (n *remoteNetwork) checkRows(first time.Time) {
	last := time.Now().Truncate(remoteRound)
	prices, err := store.Open(n.t.Context(), n.database)
	n.check(err)
	defer prices.Close()
	var rows []consensus.Row
	cluster.Eventually(n.t, time.Minute, "the last round is stored", func() bool {
		page, err := prices.List(n.t.Context(), store.Query{Network: cluster.Network, Since: first, Until: last.Add(time.Second)})
		rows = page.Rows
		return err == nil && slices.ContainsFunc(rows, func(r consensus.Row) bool { return r.RoundTime.Equal(last) })
	})
	if want := int(last.Sub(first)/remoteRound) + 1; len(rows) != want {
		n.t.Errorf("%d rows, want one for each of %d rounds", len(rows), want)
	}
	n.t.Logf("%d rounds; %s", len(rows), n.run(
		fmt.Sprintf("gossip-price prices --url %s --json | gossip-price verify --signers roster.txt --network %s",
			n.Nodes[1].URL, cluster.Network)))
}
