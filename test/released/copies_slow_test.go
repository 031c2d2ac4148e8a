//go:build slow

package released_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// Release 4e40a08 doesn't ask for an overdue certificate, so its peers must forward everything (rule 5.2).
func TestReleasedNodeGetsPricesInTimeAfterSilentCut(t *testing.T) {
	t.Parallel()
	const round = 5 * time.Second
	program := release{commit: "4e40a08"}.program(t)
	awaitTurn(t)
	c := cluster.New(t, 4, 3)
	c.Settings = append(c.Settings, "GP_DATABASEURL=sqlite:"+filepath.Join(t.TempDir(), "prices.db"),
		fmt.Sprint("GP_FETCHPRICEINTERVAL=", round))
	old := c.Nodes[1]
	old.Program = program
	c.StartAll()
	awaitReady(t, c.Nodes[4])
	awaitFullMargin(t, c.Nodes[4])
	<-time.After(20 * time.Second) // each member has reported its connections

	old.CutFrom(c.Nodes[2], true)
	for range 4 {
		start := time.Now().Truncate(round).Add(round)
		<-time.After(time.Until(start.Add(round - time.Second)))
		var latest history.Latest
		err := api.NewClient(old.URL).Get(t.Context(), "/v1/prices/latest", nil, &latest)
		if err != nil || !latest.RoundTime.Equal(start) {
			t.Errorf("the released node's price is from %v (error: %v), want %v", latest.RoundTime, err, start)
		}
	}
	old.CutFrom(c.Nodes[2], false)

	restart(t, currentProgram(t), old)
	cluster.Eventually(t, 2*time.Minute, "the upgraded network sends no copies", func() bool {
		before := duplicatesOf(t, c.Nodes[4])
		<-time.After(3 * round)
		return duplicatesOf(t, c.Nodes[4]) == before
	})
}

// duplicatesOf returns a node's count of duplicate messages.
func duplicatesOf(t *testing.T, p *cluster.Process) string {
	t.Helper()
	metrics, _ := p.Get("/metrics")
	count := regexp.MustCompile(`gossip_price_messages_total\{cause="duplicate".*`).FindString(metrics)
	if count == "" {
		t.Fatalf("node %d reports no count of duplicates", p.Number)
	}
	return count
}
