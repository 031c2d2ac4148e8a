package dashboard

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// visibleOperators is how many rows of the operator table fit without scrolling.
const visibleOperators = 7

// operators is the table beside the price: what each member observed in the latest round.
type operators struct {
	Round            time.Time // zero if no round has a result yet
	Rows             []operator
	Sources          []observer // this node's sources; of Node, only Label is set
	Agreeing, Quorum int        // online members that support the round's median, and how many must
	// Overall is the node's own estimate of the safety margin, if it is lower than the table's. It covers all
	// pairs, but lags by up to one attempt.
	Overall *members.Margin
}

type operator struct {
	observer
	Participation *members.Participation
}

// Margin returns how many more members can fail before the pair's prices stop.
func (o *operators) Margin() int { return o.Agreeing - o.Quorum }

// Scrolls reports whether the table is too long to show in full.
func (o *operators) Scrolls() bool { return len(o.Rows) > visibleOperators }

// operators builds the table from the first of rounds that has a result.
func (t roundTables) operators(rounds []history.Round, policy *consensus.Policy) *operators {
	r := &history.Round{}
	if i := slices.IndexFunc(rounds, func(r history.Round) bool { return t.hasResult(&r, policy) }); i >= 0 {
		r = &rounds[i]
	}
	result := priceOf(r, t.pair)
	observed := t.observed(r, result.Price)
	median := lowerMedian(observed)
	if result.Price != nil {
		median = *result.Price
	}
	expected := policy.Observers(consensus.Attempt{Round: r.Round})
	table := &operators{Round: r.RoundTime.Time, Quorum: policy.At(t.network.Time.Time).Quorum}
	for i := range t.network.Members {
		m := &t.network.Members[i]
		row := t.compare(nodeOf(t.network, m.Address), observed[m.Address], median, policy)
		row.Absent = row.Price == "" && !table.Round.IsZero() && slices.Contains(expected, m.Address)
		table.Rows = append(table.Rows, operator{row, m.Participation})
		if row.Price != "" && !row.IsFaulty() {
			table.Agreeing++
		}
	}
	if m := t.network.Margin; m != nil && m.Failures < table.Margin() {
		table.Overall = m
	}
	slices.SortFunc(table.Rows, func(a, b operator) int {
		if table.Scrolls() && a.IsFaulty() != b.IsFaulty() { // keep the faults in view
			if a.IsFaulty() {
				return -1
			}
			return 1
		}
		return compareNodes(a.Node, b.Node)
	})
	table.Sources = t.sources(r, policy)
	return table
}

// hasResult reports whether a round has a price, needs none, or has had a whole attempt to get one.
func (t roundTables) hasResult(r *history.Round, policy *consensus.Policy) bool {
	_, end, _ := policy.Times(consensus.Attempt{Round: r.Round})
	return priceOf(r, t.pair).State != history.Open || !t.network.Time.Before(end)
}

// observed returns each node's price in the attempt that produced the signed price. If signed is nil or no attempt
// matches, it uses the last attempt that has any prices.
func (t roundTables) observed(r *history.Round, signed *price.Price) (prices map[signing.Address]price.Price) {
	for _, a := range r.Attempts {
		found := map[signing.Address]price.Price{}
		hasSigned := false
		for _, o := range a.Observations {
			for _, p := range o.Prices {
				if p.Pair == t.pair {
					found[o.Observer] = p.Price
					hasSigned = hasSigned || signed != nil && p.Price == *signed
				}
			}
		}
		if hasSigned && slices.ContainsFunc(a.Proposals, func(p history.Proposal) bool { return p.Certified }) {
			return found
		}
		if len(found) > 0 {
			prices = found
		}
	}
	return prices
}

// sources compares this node's sources with each other.
func (t roundTables) sources(r *history.Round, policy *consensus.Policy) (rows []observer) {
	i := slices.IndexFunc(r.Sources, func(s history.PairSources) bool { return s.Pair == t.pair })
	if i < 0 {
		return nil
	}
	prices := map[string]price.Price{}
	for _, a := range r.Sources[i].Answers {
		if a.Price != nil {
			prices[a.Label()] = *a.Price
		}
	}
	for _, a := range r.Sources[i].Answers {
		row := t.compare(node{Label: a.Label()}, prices[a.Label()], lowerMedian(prices), policy)
		row.Far, row.Absent = a.Far, a.Price == nil
		rows = append(rows, row)
	}
	return rows
}

// compare returns the row for a node that observed p, which is zero if it sent no price.
func (t roundTables) compare(n node, p, median price.Price, policy *consensus.Policy) observer {
	if p.IsZero() {
		return observer{Node: n}
	}
	return observer{
		Node:      n,
		Price:     t.format.Price(p),
		Exact:     t.format.Exact(p),
		Deviation: formatDeviation(p, &median, 2),
		Far:       !median.Within(p, policy.MaxDeviation),
	}
}

func lowerMedian[K comparable](prices map[K]price.Price) price.Price {
	return price.LowerMedian(slices.Collect(maps.Values(prices)))
}

// compareNodes orders nodes by label, with node9 before node10.
func compareNodes(a, b node) int {
	stem := func(n node) string { return strings.TrimRight(n.Label, "0123456789") }
	return cmp.Or(cmp.Compare(stem(a), stem(b)), cmp.Compare(len(a.Label), len(b.Label)), cmp.Compare(a.Label, b.Label))
}
