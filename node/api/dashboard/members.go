package dashboard

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// visibleMembers is how many rows of the member table fit without scrolling.
const visibleMembers = 7

// memberTable is the table beside the price: each member's status, and what it observed in the latest round.
type memberTable struct {
	Round   time.Time
	Rows    []memberRow
	Sources *sources.PairSources // this node's; nil if unknown
	Margin  *health.Margin       // nil if unknown, or if a problem already reports the lost quorum
}

type memberRow struct {
	observer
	Status *members.Member
}

// Scrolls reports whether the table is too long to show in full.
func (t *memberTable) Scrolls() bool { return len(t.Rows) > visibleMembers }

// memberTable builds the table from the pair's current verdict. rounds provides this node's sources.
func (t roundTables) memberTable(rounds []history.Round) *memberTable {
	network := t.network.ForPair(t.pair)
	v := agreement.Empty()
	table := &memberTable{Margin: network.Margin}
	if current := network.Current(); len(current) > 0 {
		v = current[0]
		table.Round = v.Round.Start()
	}
	if i := slices.IndexFunc(rounds, func(r history.Round) bool { return r.Round == v.Round }); i >= 0 {
		table.Sources = t.sources(&rounds[i])
	}
	for i := range network.Members {
		m := &network.Members[i]
		table.Rows = append(table.Rows, memberRow{t.observer(v, m.Address, 2), m})
	}
	slices.SortFunc(table.Rows, func(a, b memberRow) int {
		if table.Scrolls() && a.IsFaulty() != b.IsFaulty() { // keep the faults in view
			if a.IsFaulty() {
				return -1
			}
			return 1
		}
		return compareNodes(a.Node, b.Node)
	})
	return table
}

func compareNodes(a, b node) int { return roster.CompareLabels(a.Label, b.Label) }
