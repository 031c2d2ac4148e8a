package simulation

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
)

type place struct {
	round consensus.Round
	pair  price.Pair
}

// finish ends all faults and all sources, waits until the last prices are stored, stops all nodes and audits the price
// store: whatever happened, there is one row for each pair and round that had a certificate, and none is false.
func (n *Network) finish() {
	n.T.Helper()
	n.over.Store(true)
	n.Links.Lose(0)
	n.Links.Cut(nil)
	// Nodes that were stopped when a certificate came need a few minutes, and each window has another writer.
	windows := time.Duration(len(n.Nodes)) * n.Settings.FlushInterval
	for end := time.Now().Add(5*time.Minute + windows); time.Now().Before(end); {
		Pass(n.Settings.FlushInterval)
		if len(n.missing()) == 0 {
			break
		}
	}
	n.StopAll()
	for _, p := range n.missing() {
		n.T.Errorf("%s of round %d had a certificate, but is not stored", p.pair, p.round)
	}
	rows := map[place]int{}
	policy := n.Policy()
	verifier := policy.Verifier()
	for _, r := range n.Rows() {
		p := place{r.Round(), r.Pair}
		rows[p]++
		if rows[p] > 1 {
			n.T.Errorf("%s has %d rows in round %d", r.Pair, rows[p], r.Round())
		}
		if err := verifier.Verify(&r); err != nil {
			n.T.Errorf("row %s: %v", r.ID, err)
		}
		if !n.saw(&r) {
			n.T.Errorf("row %s: no honest node saw %s at %s in round %d", r.ID, r.Pair, r.Price, r.Round())
		}
	}
}

// missing returns what a node had a certificate for and the price store has no row of.
func (n *Network) missing() (list []place) {
	stored, listed := map[place]bool{}, map[place]bool{}
	for _, r := range n.Rows() {
		stored[place{r.Round(), r.Pair}] = true
	}
	policy := n.Policy()
	for _, member := range n.Nodes {
		for _, e := range member.Events(node.Certified) {
			if !consensus.HasQuorum(e.Certificate.Attestations, policy.In(e.Certificate.Round)) {
				continue // the node had an old roster
			}
			for _, pair := range e.Certificate.Pairs {
				if p := (place{e.Certificate.Round, pair}); !stored[p] && !listed[p] {
					list, listed[p] = append(list, p), true
				}
			}
		}
	}
	return list
}

// saw reports whether an honest node saw nearly the price of a row in its round.
func (n *Network) saw(r *consensus.Row) bool {
	for _, member := range n.Nodes {
		for _, e := range member.Events(node.Observed) {
			for _, q := range e.Quotes {
				if e.Attempt.Round == r.Round() && q.Pair == r.Pair && r.Price.Within(q.Price, n.Settings.MaxDeviation) {
					return true
				}
			}
		}
	}
	return false
}

// Rows returns all rows of the price store, the newest rounds first.
func (n *Network) Rows() (rows []consensus.Row) {
	n.T.Helper()
	q := store.Query{Network: n.Settings.Network}
	for {
		page, err := n.shared.List(n.T.Context(), q)
		n.check(err)
		rows = append(rows, page.Rows...)
		if q.Below = page.Next; q.Below == "" {
			return rows
		}
	}
}
