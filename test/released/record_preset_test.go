//go:build record

package released_test

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// presetFile has pairs with the preset's tolerance, and pairs with their own. serveCrash serves its sources.
const presetFile = `# ETH-USD has no entry, so it uses the preset's sources, rule and tolerance.
sources:
  a: &books
    url: ${MOCK_URL}/books
    bid: $['{base}'][0]
    ask: $['{base}'][1]
  b: *books
  c: *books

pairs:
  NEAR-USD: &near {sources: [a, b, c], symbols: {a: low, b: mid, c: high}} # 30% from the median
  FAR-USD: &far {sources: [a, b, c], symbols: {a: lowest, b: mid, c: highest}} # 40%, so it has no price
  STRICT-USD: {<<: *near, tolerance: 10%} # has no price
  LOOSE-USD: {<<: *far, tolerance: 45%}
  WIDE-USD: {sources: [a, b, c], tolerance: 10%} # a spread of 6%
`

// presetOrg records a single operator's network with the onchain preset, and a node's settings and prices.
func (r *recorder) presetOrg() {
	dir := r.TempDir()
	mustRun(r.T, r.program, dir, nil, "org", "new", "acme", "--preset", "onchain")
	org := filepath.Join(dir, "acme")
	settings := orgEnvironment(r.T, org)
	r.create(dir, "settings.json", mustRun(r.T, r.program, org, settings, "config", "--json"))
	r.create(dir, "prices.json", string(crashPrices(r.T, r.program, org, settings)))
	r.copyTree("preset-org", dir)
}

// preset records a consortium with the onchain preset and presetFile: the public directory, every member's key, and
// alpha's directory, settings and prices.
func (r *recorder) preset() {
	dir, inputs := r.TempDir(), r.TempDir()
	r.create(inputs, "feeds.yaml", presetFile)
	arguments := []string{
		"org", "new", "acme", "--json", "--preset", "onchain", "--feeds", inputs + "/feeds.yaml",
		"--set", "GP_PAIRS=ETH-USD,NEAR-USD,FAR-USD,STRICT-USD,LOOSE-USD,WIDE-USD",
	}
	for _, name := range presetMembers {
		r.must(os.Mkdir(filepath.Join(dir, name), 0o700))
		arguments = append(arguments, "--member", r.memberLine(name, filepath.Join(dir, name, "node.key"), "--host", name+".example"))
	}
	r.create(dir, "new.json", mustRun(r.T, r.program, dir, nil, arguments...))
	member := filepath.Join(dir, "alpha")
	mustRun(r.T, r.program, member, nil, "org", "join", "../acme", "--set", "FEED_MOCK_URL=https://mock.example")
	r.create(dir, "settings.json", r.memberSettings(member))
	r.create(dir, "prices.json", string(crashPrices(r.T, r.program, member, memberEnvironment(r.T, member))))
	r.createJSON(dir, "heartbeat-settings.json", r.heartbeatSettings(newPresetNetwork(r.T, r.program, dir), "acme"))
	r.copyTree("preset", dir)
}

// heartbeatSettings runs the named network, and returns the settings in a member's status heartbeat.
func (r *recorder) heartbeatSettings(c *cluster.Cluster, name string) map[string]string {
	listener, err := signing.GenerateKey()
	r.must(err)
	id, err := nodekey.PeerID(listener)
	r.must(err)
	c.Settings = append(c.Settings, fmt.Sprint("GP_ALLOWEDPEERS=", id))
	c.StartAll()
	defer r.stop(c)
	var received atomic.Pointer[consensus.Heartbeat]
	_, leave := r.listen(c, name, listener, func(kind string) func([]byte) error {
		return func(data []byte) error {
			if kind != "heartbeats" {
				return nil
			}
			heartbeat, err := consensus.ReadHeartbeat(signing.NewDomain(name), data)
			received.CompareAndSwap(nil, heartbeat)
			return err
		}
	})
	defer leave()
	cluster.Eventually(r, time.Minute, "a status heartbeat arrives", func() bool { return received.Load() != nil })
	return received.Load().Status.GetSettings()
}
