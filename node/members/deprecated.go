package members

import (
	"cmp"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Sentences describes the roster status, and identifies members by address.
//
// Deprecated: Use [Network.RosterSentences].
func (r RosterStatus) Sentences() []string { return r.sentences(nil) }

// StoredUntil returns the latest round up to which enough other members report having seen all rows in the
// given database. voices is the number of members required, and must be positive. by is the member among them
// with the lowest claim. The round is 0 if too few members use that database.
//
// Deprecated: Look up the rows in the database instead of relying on what other members report.
func (m *Members) StoredUntil(store string, voices int) (until consensus.Round, by signing.Address) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var claims []*heartbeat
	for _, h := range m.heard {
		if h.Status.GetStore() == store && m.term.Has(h.Signer) {
			claims = append(claims, h)
		}
	}
	if len(claims) < voices {
		return 0, signing.Address{}
	}
	slices.SortFunc(claims, func(a, b *heartbeat) int {
		highestFirst := cmp.Compare(b.Status.GetStored(), a.Status.GetStored())
		return cmp.Or(highestFirst, a.Signer.Compare(b.Signer))
	})
	least := claims[voices-1]
	return consensus.Round(least.Status.GetStored()), least.Signer
}
