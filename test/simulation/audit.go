package simulation

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
)

// roundPair identifies a price.
type roundPair struct {
	round consensus.Round
	pair  price.Pair
}

// finish ends all faults, turns off the sources, waits for the last prices to be stored, and stops the nodes.
// It then audits the database: each certified pair and round must have exactly one row, and every row must be
// valid.
func (n *Network) finish() {
	n.T.Helper()
	n.sourcesOff.Store(true)
	n.Links.Lose(0)
	n.Links.Cut(nil)
	// A node that was down when a certificate arrived needs a few minutes to catch up, and the nodes take
	// turns writing, one per flush interval.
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
	rows := map[roundPair]int{}
	policy := n.Policy()
	verifier := policy.Verifier()
	for _, r := range n.Rows() {
		p := roundPair{r.Round(), r.Pair}
		rows[p]++
		if rows[p] > 1 {
			n.T.Errorf("%s has %d rows in round %d", r.Pair, rows[p], r.Round())
		}
		if err := verifier.Verify(&r); err != nil {
			n.T.Errorf("row %s: %v", r.ID, err)
		}
		if !n.wasObserved(&r) {
			n.T.Errorf("row %s: no honest node observed %s at %s in round %d", r.ID, r.Pair, r.Price, r.Round())
		}
	}
}

// missing returns the prices that have a certificate on some node but no row in the database.
func (n *Network) missing() (list []roundPair) {
	stored, listed := map[roundPair]bool{}, map[roundPair]bool{}
	for _, r := range n.Rows() {
		stored[roundPair{r.Round(), r.Pair}] = true
	}
	policy := n.Policy()
	for _, member := range n.Nodes {
		for _, e := range member.Events(node.Certified) {
			if !consensus.HasQuorum(e.Certificate.Attestations, policy.In(e.Certificate.Round)) {
				continue // the node had an old roster
			}
			for _, pair := range e.Certificate.Pairs {
				if p := (roundPair{e.Certificate.Round, pair}); !stored[p] && !listed[p] {
					list, listed[p] = append(list, p), true
				}
			}
		}
	}
	return list
}

// wasObserved reports whether an honest node observed a price that supports the row's, in that round.
func (n *Network) wasObserved(r *consensus.Row) bool {
	policy := n.Policy()
	for _, member := range n.Nodes {
		for _, e := range member.Events(node.Observed) {
			for _, q := range e.Quotes {
				if e.Attempt.Round == r.Round() && q.Pair == r.Pair && r.Price.Within(q.Price, policy.AgreementLimit()) {
					return true
				}
			}
		}
	}
	return false
}

// Rows returns all rows in the shared database, newest round first.
func (n *Network) Rows() []consensus.Row { return n.rowsOf(n.shared) }

func (n *Network) rowsOf(database store.Prices) (rows []consensus.Row) {
	n.T.Helper()
	q := store.Query{Network: n.Settings.Network}
	for {
		page, err := database.List(n.T.Context(), q)
		n.check(err)
		rows = append(rows, page.Rows...)
		if q.Below = page.Next; q.Below == "" {
			return rows
		}
	}
}
