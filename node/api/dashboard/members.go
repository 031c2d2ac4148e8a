package dashboard

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/node/internal/margin"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// visibleMembers is how many rows of the member table fit without scrolling.
const visibleMembers = 7

// memberTable is the table beside the price: each member's status, and what it observed in the latest round.
type memberTable struct {
	Round   time.Time
	Rows    []memberRow
	Sources *history.PairSources // this node's; nil if unknown
	Margin  *members.Margin      // nil if unknown, or if a problem already reports the lost quorum
}

type memberRow struct {
	observer
	Status *members.Member
}

// Scrolls reports whether the table is too long to show in full.
func (t *memberTable) Scrolls() bool { return len(t.Rows) > visibleMembers }

// memberTable builds the table from the pair's current verdict. rounds provides this node's sources.
func (t roundTables) memberTable(rounds []history.Round) *memberTable {
	network := margin.ForPair(t.network, t.pair)
	v := agreement.Empty()
	table := &memberTable{Margin: network.Margin}
	if current := margin.Current(network); len(current) > 0 {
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

// compareNodes orders nodes by label, with node9 before node10.
func compareNodes(a, b node) int {
	stem := func(n node) string { return strings.TrimRight(n.Label, "0123456789") }
	return cmp.Or(cmp.Compare(stem(a), stem(b)), cmp.Compare(len(a.Label), len(b.Label)), cmp.Compare(a.Label, b.Label))
}
