package history

import (
	"cmp"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// StoredPrice is a confirmation that a pair's price for a round is in the database.
type StoredPrice struct {
	Round consensus.Round
	Pair  price.Pair
	Row   *consensus.Row // the database row, if it differs from this node's certificate
}

// Stored marks prices as stored, and returns the rows that were not marked before. If an entry includes a
// Row, queries return that row from then on. Prices from evicted attempts are ignored.
func (h *History) Stored(list []StoredPrice) (rows []consensus.Row) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var changed []*attempt
	rows = make([]consensus.Row, 0, len(list))
	for _, s := range list {
		a := firstCertified(inRound(h.attempts, s.Round), s.Pair)
		if a == nil {
			continue
		}
		if a.stored == nil {
			a.stored = make(map[price.Pair]*consensus.Row, len(a.certificate(s.Pair).Pairs))
		}
		previous, known := a.stored[s.Pair]
		a.stored[s.Pair] = cmp.Or(previous, s.Row)
		if !known {
			rows = append(rows, a.priceRow(h.policy.Network, s.Pair).row)
		}
		if !slices.Contains(changed, a) {
			changed = append(changed, a)
		}
	}
	h.trimMemory(changed...)
	return rows
}

// StoredPrices returns the prices in a certificate that are already in the database.
func StoredPrices(kept store.Kept) []StoredPrice {
	prices := make([]StoredPrice, len(kept.Stored))
	for i, pair := range kept.Stored {
		prices[i] = StoredPrice{Round: kept.Round, Pair: pair, Row: kept.Rows[pair]}
	}
	return prices
}
