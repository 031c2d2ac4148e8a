//go:build slow

package members_test

import (
	"encoding/json"
	"net/url"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/api"
)

// audit checks the rounds from first up to but excluding end, and stops the network.
func (n *network) audit(first, end time.Time) {
	rounds := int(end.Sub(first) / interval)
	for round := first; round.Before(end); round = round.Add(interval) {
		n.awaitRound(round)
	}
	n.awaitLatest(end.Add(-interval))
	n.wantSameHistory(first, end)
	// Nodes flush their pending rows when they stop, so read the rows afterward.
	for _, p := range n.nodes {
		p.stopReader()
	}
	for _, p := range slices.Backward(n.nodes) {
		p.Stop()
	}
	duplicates := n.query(`SELECT DISTINCT round_time::text FROM prices
		GROUP BY round_time, pair HAVING count(*) > 1`)
	if len(duplicates) > 0 {
		n.t.Errorf("rounds with duplicate rows = %q, want none", duplicates)
	}
	stored := n.org.verify(n.query(`SELECT row_to_json(p)::text FROM prices p`), "--complete",
		"--from", first.Format(time.RFC3339), "--to", end.Format(time.RFC3339), "--interval", interval.String())
	n.t.Logf("%d rounds of %d pairs, %d with duplicate rows", rounds, pairCount, len(duplicates))
	n.t.Logf("stored rows: %s", stored)
	n.t.Logf("prices that readers got: %s", n.org.verify(n.seen.proofs))
	n.t.Logf("checks were read %d times, with %d warnings", n.seen.polls, n.seen.alarms)
}

// awaitRound waits until a round has a row for each pair.
func (n *network) awaitRound(round time.Time) {
	<-time.After(time.Until(round))
	n.await("all prices of "+round.Format(time.TimeOnly)+" are stored", func() bool {
		return len(n.query(`SELECT DISTINCT pair FROM prices WHERE round_time = $1`, round)) == pairCount
	})
}

// awaitLatest waits until each member serves the price of a round, or a later one, from its own memory.
func (n *network) awaitLatest(round time.Time) {
	for _, p := range n.members() {
		n.await(p.name+" has the latest price", func() bool {
			var latest api.Latest
			err := fetchJSON(n.t.Context(), p.URL+"/v1/prices/latest", &latest)
			return err == nil && !latest.RoundTime.Before(round)
		})
	}
}

// wantSameHistory checks that all members return the same row for each round, including members that joined later.
func (n *network) wantSameHistory(first, end time.Time) {
	responses := 0
	for round := first; round.Before(end); round = round.Add(interval) {
		want := n.rowAt(n.witness(), round)
		for _, p := range n.members() {
			got := n.rowAt(p, round)
			if got.ID != want.ID || !got.RoundTime.Equal(round) {
				n.t.Errorf("%s: at=%v returned row %s of %v, want %s", p.name, round, got.ID, got.RoundTime, want.ID)
			}
			responses++
		}
	}
	n.t.Logf("compared %d responses to at= queries", responses)
}

func (n *network) rowAt(p *node, at time.Time) (row consensus.Row) {
	proof, err := fetchProof(n.t.Context(), p.URL, url.Values{"at": {at.Format(time.RFC3339)}})
	must(n.t, err)
	must(n.t, json.Unmarshal([]byte(proof), &row))
	return row
}

// query returns one text column. It queries Postgres directly, because the program omits malformed rows.
func (n *network) query(sql string, arguments ...any) []string {
	conn, err := pgx.Connect(n.t.Context(), n.database)
	must(n.t, err)
	defer func() { _ = conn.Close(n.t.Context()) }()
	rows, err := conn.Query(n.t.Context(), sql, arguments...)
	must(n.t, err)
	column, err := pgx.CollectRows(rows, pgx.RowTo[string])
	must(n.t, err)
	return column
}
