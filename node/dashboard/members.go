package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/internal/agreement"
	"github.com/gossip-price/gossip-price/node/members"
)

// visibleMembers is how many rows of the member table fit without scrolling.
const visibleMembers = 7

// memberTable is the table beside the price: each member's status, and what it observed in the latest round.
type memberTable struct {
	Round   time.Time // zero if no round has a result yet
	Rows    []memberRow
	Sources []observer      // this node's sources; of Node, only Label is set
	Margin  *members.Margin // nil if unknown
}

type memberRow struct {
	observer
	Status *members.Member
}

// Scrolls reports whether the table is too long to show in full.
func (t *memberTable) Scrolls() bool { return len(t.Rows) > visibleMembers }

// memberTable builds the table from the first of rounds that has a result.
func (t roundTables) memberTable(rounds []history.Round, policy *consensus.Policy) *memberTable {
	r := &history.Round{}
	if i := slices.IndexFunc(rounds, func(r history.Round) bool { return t.hasResult(&r, policy) }); i >= 0 {
		r = &rounds[i]
	}
	observed := agreement.InRound(r, policy, t.network.Time.Time)[t.pair]
	table := &memberTable{Round: r.RoundTime.Time, Sources: t.sources(r, policy), Margin: t.network.Margin}
	agreeing := 0
	isComplete := !observed.Median.IsZero()
	for i := range t.network.Members {
		m := &t.network.Members[i]
		row := t.compare(nodeOf(t.network, m.Address), observed.Prices[m.Address], observed.Median, policy)
		if row.Price == "" && slices.Contains(policy.Observers(observed.Attempt), m.Address) {
			// The observation may still arrive, or this node may have missed it while starting. Participation
			// allows for both, so blame the member only if it confirms the absence.
			row.Absent = len(observed.Prices) > 0 && m.Participation != nil && m.Participation.Deviation == nil
			isComplete = isComplete && row.IsFaulty()
		}
		if row.Price != "" && !row.IsFaulty() {
			agreeing++
		}
		table.Rows = append(table.Rows, memberRow{row, m})
	}
	// The node's own margin covers all pairs, but lags by an attempt, so it would contradict a new outlier.
	margin := marginOf(agreeing, len(table.Rows), policy.At(t.network.Time.Time).Quorum)
	if isComplete && (table.Margin == nil || margin.Failures <= table.Margin.Failures) {
		table.Margin = &margin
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

func marginOf(agreeing, total, quorum int) members.Margin {
	text := fmt.Sprintf("%d of %d members agree and the quorum is %d", agreeing, total, quorum)
	switch {
	case agreeing == quorum:
		text += ", so one more failure would stop this price"
	case agreeing > quorum:
		text += fmt.Sprintf(", so %d more can fail", agreeing-quorum)
	}
	return members.Margin{Failures: agreeing - quorum, Text: text}
}

// hasResult reports whether a round has a price, needs none, or has had a whole attempt to get one.
func (t roundTables) hasResult(r *history.Round, policy *consensus.Policy) bool {
	_, end, _ := policy.Times(consensus.Attempt{Round: r.Round})
	return priceOf(r, t.pair).State != history.Open || !t.network.Time.Before(end)
}

// sources compares this node's sources with each other.
func (t roundTables) sources(r *history.Round, policy *consensus.Policy) (rows []observer) {
	i := slices.IndexFunc(r.Sources, func(s history.PairSources) bool { return s.Pair == t.pair })
	if i < 0 {
		return nil
	}
	median := agreement.OfSources(&r.Sources[i], policy.MaxDeviation)
	for _, a := range r.Sources[i].Answers {
		row := observer{Node: node{Label: a.Label()}, Absent: true}
		if a.Price != nil {
			row = t.compare(row.Node, *a.Price, median, policy)
			row.Far = a.Far
		}
		rows = append(rows, row)
	}
	return rows
}

// compare returns the row for a node that observed p. Either price is zero if it is missing.
func (t roundTables) compare(n node, p, median price.Price, policy *consensus.Policy) observer {
	row := observer{Node: n, Far: agreement.IsOutlier(p, median, policy.MaxDeviation)}
	if p.IsZero() {
		return row
	}
	row.Price, row.Exact = t.format.Price(p), t.format.Exact(p)
	if !median.IsZero() {
		row.Deviation = formatDeviation(p, &median, 2)
	}
	return row
}

// compareNodes orders nodes by label, with node9 before node10.
func compareNodes(a, b node) int {
	stem := func(n node) string { return strings.TrimRight(n.Label, "0123456789") }
	return cmp.Or(cmp.Compare(stem(a), stem(b)), cmp.Compare(len(a.Label), len(b.Label)), cmp.Compare(a.Label, b.Label))
}
