package relay

import (
	"bytes"
	"cmp"
	"math/big"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/node/relay/internal/held"
)

const million = 1_000_000

// isDue reports whether a row is to replace the contract's price.
func (r *Relay) isDue(row *consensus.Row, stored contracts.Stored) bool {
	if stored.Price == nil {
		return true
	}
	if !row.RoundTime.After(stored.Round) {
		return false
	}
	if row.RoundTime.Sub(stored.Round) >= r.Heartbeat {
		return true
	}
	return move(row, stored).Cmp(big.NewRat(int64(r.Threshold), million)) >= 0
}

// move returns how far a row is from the contract's price, as a share of that price.
func move(row *consensus.Row, stored contracts.Stored) *big.Rat {
	word := row.Price.Word()
	difference := new(big.Int).SetBytes(word[:])
	difference.Sub(difference, stored.Price)
	if stored.Price.Sign() == 0 { // the contract of the first release takes a price of 0
		return big.NewRat(1, 1)
	}
	return new(big.Rat).SetFrac(difference.Abs(difference), stored.Price)
}

// duePrices returns the newest prices of a pair, as far back as all are due. So the first one shows since
// when the contract is behind.
func (r *Relay) duePrices(prices []held.Price, stored contracts.Stored) []held.Price {
	first := len(prices)
	for first > 0 && r.isDue(&prices[first-1].Row, stored) {
		first--
	}
	return prices[first:]
}

// ByCertificate groups rows by the certificate that they are of, the oldest first. Each group is what
// contracts.NewReport takes. It sorts the rows.
func ByCertificate(rows []consensus.Row) (groups [][]consensus.Row) {
	slices.SortFunc(rows, func(a, b consensus.Row) int {
		rootA := a.Root()
		rootB := b.Root()
		return cmp.Or(
			a.RoundTime.Compare(b.RoundTime.Time),
			bytes.Compare(rootA[:], rootB[:]),
			cmp.Compare(a.Pair, b.Pair),
		)
	})
	for i, row := range rows {
		if i == 0 || row.Root() != rows[i-1].Root() {
			groups = append(groups, nil)
		}
		last := len(groups) - 1
		groups[last] = append(groups[last], row)
	}
	return groups
}
