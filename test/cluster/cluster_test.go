//go:build slow

package cluster_test

import (
	"encoding/json"
	"path/filepath"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// Other tests rely on Cut to really partition the network. With two of four nodes cut off, there must be no quorum.
func TestCutStopsQuorumUntilItEnds(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, 4, 3)
	c.Settings = append(c.Settings, "GP_FETCHPRICEINTERVAL=3s", "GP_SETTLEPERIOD=1s", "GP_FLUSHINTERVAL=1s",
		"GP_DATABASEURL=sqlite:"+filepath.Join(t.TempDir(), "prices.db"))
	c.StartAll()
	newest := func() time.Time {
		body, _ := c.Nodes[1].Get("/v1/prices/latest")
		var latest struct {
			Round time.Time `json:"round_time"`
		}
		_ = json.Unmarshal([]byte(body), &latest)
		return latest.Round
	}
	cluster.Eventually(t, 30*time.Second, "there is a price", func() bool { return !newest().IsZero() })
	for _, p := range c.Nodes[3:] {
		p.Cut(true)
	}
	<-time.After(time.Second) // let messages in flight arrive
	before := newest()
	<-time.After(10 * time.Second)
	if after := newest(); after != before {
		t.Errorf("a new price at %s although two of four nodes are cut off, want it to stay at %s", after, before)
	}
	for _, p := range c.Nodes[3:] {
		p.Cut(false)
	}
	cluster.Eventually(t, time.Minute, "there is a new price", func() bool { return newest().After(before) })
	for _, p := range c.Nodes {
		p.Stop()
	}
}
