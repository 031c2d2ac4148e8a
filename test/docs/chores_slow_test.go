//go:build slow

package docs_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/skip"
)

// guideBlock returns the code block of a guide that starts with begin.
func guideBlock(t *testing.T, file, begin string) string {
	t.Helper()
	for _, block := range blocks(read(t, file)) {
		if strings.HasPrefix(block, begin) {
			return block
		}
	}
	t.Fatalf("%s has no code block that starts with %q", file, begin)
	return ""
}

// loneNode is a real node that is a quorum of its own, and stores its prices in SQLite.
type loneNode struct {
	*cluster.Process
	t    *testing.T
	home string // has the network's directory, acme
}

func startLoneNode(t *testing.T, pairs string) *loneNode {
	t.Helper()
	c := cluster.New(t, 1, 1)
	replay, err := source.NewReplay(source.Recorded(), []price.Pair{"ETH-USD", "BTC-USD"}, time.Minute, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	exchanges := httptest.NewServer(replay)
	t.Cleanup(exchanges.Close)
	c.Settings = append(c.Settings,
		"GP_PRICEURL="+exchanges.URL, "GP_FETCHPRICEINTERVAL=2s", "GP_SETTLEPERIOD=1s", "GP_FLUSHINTERVAL=1s")
	n := &loneNode{Process: c.Nodes[1], t: t, home: t.TempDir()}
	n.share("roster.txt", c.Roster[0].String())
	n.setPairs(pairs)
	c.StartAll()
	return n
}

func (n *loneNode) share(name, text string) {
	n.t.Helper()
	dir := filepath.Join(n.home, "acme")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		n.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text+"\n"), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

func (n *loneNode) setPairs(pairs string) {
	n.t.Helper()
	n.Set("GP_PAIRS=" + pairs)
	n.share("network.env", "GP_NETWORK="+cluster.Network+"\nGP_MINIMUMSIGNERCOUNT=1\nGP_FETCHPRICEINTERVAL=2s\nGP_PAIRS="+pairs)
}

// shell returns a command that runs a script with this node's address and data directory in place of the manual's.
func (n *loneNode) shell(script string, settings ...string) *exec.Cmd {
	script = strings.NewReplacer("http://127.0.0.1:9000", n.URL, "/var/lib/gossip-price", n.Folder).Replace(script)
	c := exec.CommandContext(n.t.Context(), "bash", "-eo", "pipefail", "-c", script)
	c.Dir, c.Stderr = n.home, n.t.Output()
	c.Env = append([]string{"HOME=" + n.home, "PATH=" + filepath.Dir(n.Program) + ":" + os.Getenv("PATH")}, settings...)
	return c
}

func (n *loneNode) run(script string, settings ...string) string {
	n.t.Helper()
	out, err := n.shell(script, settings...).Output()
	if err != nil {
		n.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// awaitRows waits until the node has stored count rows that match a query.
func (n *loneNode) awaitRows(count int, query string) {
	n.t.Helper()
	cluster.Eventually(n.t, time.Minute, fmt.Sprint(count, " rows match ", query), func() bool {
		body, _ := n.Get("/v1/prices?" + query)
		var page struct{ Prices []consensus.Row }
		return json.Unmarshal([]byte(body), &page) == nil && len(page.Prices) >= count
	})
}

// The node loses its journal in the move, so that only the recipe's command can supply the old rows.
func TestMoveRecipeKeepsEveryRow(t *testing.T) {
	t.Parallel()
	owner, role := postgrestest.Start(t).NodeDatabase(t)
	n := startLoneNode(t, "ETH-USD,BTC-USD")
	n.awaitRows(6, "")

	n.run(strings.NewReplacer(
		"postgres://acme_node:NODE_PASSWORD@db.example/gossip_price", "'"+role+"'",
		"postgres://postgres:OWNER_PASSWORD@db.example/gossip_price", "'"+owner+"'",
	).Replace(guideBlock(t, "docs/guides/mirror.md", "export GP_DATABASEURL=postgres://acme_node")))
	n.Stop()
	n.run("rm /var/lib/gossip-price/" + cluster.Network + ".db*")
	<-time.After(2 * time.Second) // a round, because without its journal the node would sign the last one again
	n.Set("GP_DATABASEURL=" + role)
	n.Start()
	n.awaitRows(1, "")
	n.run(guideBlock(t, "docs/guides/mirror.md", "gossip-price mirror --from sqlite:"), "GP_DATABASEURL="+role)

	const listIDs = "gossip-price prices --all --json | grep -o '\"id\":\"0x[0-9a-f]*'"
	moved := n.run(listIDs, "GP_DATABASEURL="+role)
	for id := range strings.Lines(n.run(listIDs, "GP_DATADIR="+n.Folder)) {
		if !strings.Contains(moved, id) {
			t.Errorf("Postgres is missing the row %s", id)
		}
	}
	n.run("gossip-price prices --all --json | gossip-price verify --signers acme", "GP_DATABASEURL="+role)
}

func TestRetireRecipeKeepsHistory(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{"curl", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			skip.Unavailablef(t, "%v", err)
		}
	}
	n := startLoneNode(t, "ETH-USD,BTC-USD")
	n.awaitRows(2, "pair=BTC-USD")
	n.Stop()
	n.setPairs("ETH-USD")
	n.Start()
	n.awaitRows(1, fmt.Sprint("pair=ETH-USD&since=", time.Now().Unix()))

	if body, ok := n.Get("/v1/prices/latest?pair=BTC-USD"); ok || !strings.Contains(body, "/v1/prices?pair=BTC-USD") {
		t.Errorf("got %s, want an error that points to the stored prices", body)
	}
	if body, ok := n.Get("/v1/candles?pair=BTC-USD"); !ok || !strings.Contains(body, `"twap"`) {
		t.Errorf("got %s, want the retired pair's candles", body)
	}
	block := guideBlock(t, "docs/guides/sources.md", "curl -fsS 'http://127.0.0.1:9000/v1/prices/latest?pair=BTC-USD")
	if out := n.run(block); !strings.Contains(out, `"price": "`) {
		t.Errorf("got %s, want the retired pair's last price", out)
	}

	addr := fmt.Sprint("127.0.0.1:", cluster.FreePort(t))
	const follow = "exec gossip-price mirror --follow --from http://127.0.0.1:9000 --signers acme --database sqlite:mirror.db"
	mirror := n.shell(follow+" --addr "+addr, "GP_SETTLEPERIOD=1s", "GP_FLUSHINTERVAL=1s")
	if err := mirror.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = mirror.Wait() })
	api := cluster.Process{URL: "http://" + addr}
	cluster.Eventually(t, 2*time.Minute, "the mirror serves the stale price without a warning", func() bool {
		latest, _ := api.Get("/v1/prices/latest?pair=BTC-USD")
		body, _ := api.Get("/v1/checks")
		var response struct{ Checks []health.Check }
		_ = json.Unmarshal([]byte(body), &response)
		isOK := func(c health.Check) bool { return c.Name == "price" && c.State == health.OK }
		return strings.Contains(latest, `"stale":true`) && slices.ContainsFunc(response.Checks, isOK)
	})
}
