package contracts_test

import (
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/test/forge"
)

// FuzzReport makes reports of pieces of others, true and false ones: what the contract takes must have been signed by a
// quorum of its signers.
func FuzzReport(f *testing.F) {
	keys := forge.Keys(f, 6)
	members := keys[:4]
	c := newChain(f).gossipPrice(members, 3)
	now := c.now()
	c.wait(time.Minute)
	type claim struct {
		pair, price       string
		round, observedAt uint64
		proposer          common.Address
	}
	claims := func(r *contracts.Report) (list []claim) {
		for _, p := range r.Prices {
			list = append(list, claim{p.Pair, p.Price.String(), r.Round, r.ObservedAt, r.Proposer})
		}
		return list
	}
	signed := map[claim]bool{}
	var all []*contracts.Report
	inner := new(contracts.Report) // has what the trees have inside: it may be offered as a proof, too
	for i, signers := range [][]signing.Key{members[:3], members[1:], members, members[:2], keys[2:], members} {
		then, name := now.Add(time.Duration(i)*time.Second), network
		if i == 5 {
			name = "other"
		}
		certificate := certify(f, name, then, then, []string{prices, "BTC-USD 1\nETH-USD 2\nSOL-USD 3\n"}[i%2], signers...)
		whole := report(f, certificate, "BTC-USD", "ETH-USD", "SOL-USD")
		all = append(all, whole, report(f, certificate, "ETH-USD"))
		for _, claim := range claims(whole) {
			signed[claim] = i < 3
		}
		if _, err := c.call("update", whole); (err == nil) != (i < 3) {
			f.Errorf("update with report %d: %v", i, err)
		}
		row := certificate.Row(name, "ETH-USD")
		inner.Proof = append(inner.Proof, common.Hash(row.ID), common.Hash(row.Root()))
	}
	all = append(all, inner)
	for i := range all {
		f.Add(byte(i), []byte{0, 4, 2, 5, 2, 0, 3, 3})
	}
	f.Fuzz(func(t *testing.T, first byte, changes []byte) {
		r := clone(all[int(first)%len(all)])
		for change := range slices.Chunk(changes[:min(len(changes), 80)], 4) { // more only takes longer
			if len(change) == 4 {
				mutate(r, all[int(change[3])%len(all)], change[0], int(change[1]), int(change[2]))
			}
		}
		c, chain := *c, *c.chain
		c.chain, chain.t = &chain, t
		_, err := c.call("update", r)
		for _, claim := range claims(r) {
			if _, readErr := c.call("read", claim.pair, r); (err == nil || readErr == nil) && !signed[claim] {
				t.Errorf("the contract takes %+v", claim)
			}
		}
	})
}

func clone(r *contracts.Report) *contracts.Report {
	c := *r
	c.Prices, c.Proof, c.Flags, c.Signatures = slices.Clone(r.Prices), slices.Clone(r.Proof), slices.Clone(r.Flags), slices.Clone(r.Signatures)
	return &c
}

// mutate changes one thing of a report, or takes it from another one.
func mutate(r, other *contracts.Report, what byte, i, j int) {
	switch what % 10 {
	case 0:
		r.Prices = edit(r.Prices, other.Prices, i, j)
	case 1, 2:
		r.Proof = edit(r.Proof, other.Proof, i, j)
	case 3:
		r.Flags = edit(r.Flags, []bool{true, false}, i, j)
	case 4, 5:
		r.Signatures = edit(r.Signatures, other.Signatures, i, j)
	case 6:
		r.Round, r.ObservedAt, r.Proposer = other.Round, other.ObservedAt, other.Proposer
	case 7:
		r.Round += uint64(i) - uint64(j)
	case 8:
		r.ObservedAt += uint64(i) - uint64(j)
	case 9:
		if len(r.Prices) > 0 {
			r.Prices[i%len(r.Prices)].Price = big.NewInt(int64(j))
		}
	}
}

// edit deletes an element, exchanges two, or inserts or replaces one by that of another list.
func edit[E any](list, other []E, i, j int) []E {
	how := i % 4
	i /= 4
	if how == 0 && len(other) > 0 {
		return slices.Insert(list, i%(len(list)+1), other[j%len(other)])
	}
	if len(list) == 0 {
		return list
	}
	i %= len(list)
	switch {
	case how == 1:
		return slices.Delete(list, i, i+1)
	case how == 2:
		j %= len(list)
		list[i], list[j] = list[j], list[i]
	case len(other) > 0:
		list[i] = other[j%len(other)]
	}
	return list
}
