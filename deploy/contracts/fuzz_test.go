package contracts_test

import (
	"fmt"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/test/forge"
)

// fuzzed is a contract with a scheduled roster change, plus the reports that the fuzzer mutates.
type fuzzed struct {
	*contract
	reports []*contracts.Report
	signed  map[string]bool // by claim: whether a quorum of that round signed it
	current map[string]bool // by claim: whether a quorum of the current signers signed it
}

func newFuzzed(f *testing.F) *fuzzed {
	f.Helper()
	keys := forge.Keys(f, 6)
	before, after := keys[:4], keys[2:]
	c := &fuzzed{contract: newChain(f).gossipPrice(before, 3), signed: map[string]bool{}, current: map[string]bool{}}
	start := c.now
	c.schedule(after, 3, start.Add(4*time.Second))
	c.wait(time.Minute)
	inner := new(contracts.Report) // holds leaves and roots, so that the fuzzer can use them as proofs
	for i, round := range []struct {
		network string
		signers []signing.Key
		valid   bool
		current bool
	}{
		{network, before[:3], true, false},
		{network, before[:2], false, false},
		{network, after, false, true},
		{network, before, true, false},
		{network, before, false, false},
		{"other", after, false, false},
		{network, after[1:], true, true},
	} {
		then := start.Add(time.Duration(i) * time.Second)
		seen := fmt.Sprintf("BTC-USD 1%d\nETH-USD 2%[1]d\nSOL-USD 3%[1]d\n", i)
		certificate := certify(f, round.network, then, then, seen, round.signers...)
		whole := report(f, certificate, "BTC-USD", "ETH-USD", "SOL-USD")
		single := report(f, certificate, "ETH-USD")
		c.reports = append(c.reports, whole, single)
		for _, p := range whole.Prices {
			c.signed[claim(p.Pair, p.Price, whole.Round, whole.ObservedAt)] = round.valid
			c.current[claim(p.Pair, p.Price, whole.Round, whole.ObservedAt)] = round.current
		}
		if _, err := c.call("verify", "ETH-USD", single); (err == nil) != round.current {
			f.Errorf("report %d: verify's error = %v, want valid = %t", i, err, round.current)
		}
		if _, err := c.call("readMany", []string{"ETH-USD"}, whole); (err == nil) != round.valid {
			f.Errorf("report %d: error = %v, want valid = %t", i, err, round.valid)
		}
		row := certificate.Row(round.network, "ETH-USD")
		inner.Proof = append(inner.Proof, common.Hash(row.ID), common.Hash(row.Root()))
	}
	c.reports = append(c.reports, inner)
	return c
}

func claim(pair string, entry ...any) string { return fmt.Sprint(pair, " ", entry) }

// contractEntry is the contract's struct Entry.
type contractEntry struct {
	Price      *big.Int
	Round      uint64
	ObservedAt uint64
}

// entriesOf converts what newest and readMany return.
func entriesOf(values []any) (entries []contractEntry) {
	abi.ConvertType(values[0], &entries)
	return entries
}

// FuzzContract splices valid and invalid reports together and submits the results in sequence. Anything that the
// contract returns or stores must have been signed by a quorum of its round or, for verify, of the current signers.
func FuzzContract(f *testing.F) {
	original := newFuzzed(f)
	for i := range original.reports {
		f.Add(byte(i), []byte{0, 4, 2, 5, 2, 0, 3, 3, 11, 0, 0, 6, 10, 9, 9, 0})
	}
	f.Fuzz(func(t *testing.T, first byte, changes []byte) {
		c := original.copyFor(t)
		r := clone(c.reports[int(first)%len(c.reports)])
		for change := range slices.Chunk(changes[:min(len(changes), 80)], 4) { // longer inputs only take more time
			if len(change) < 4 {
				break
			}
			other := c.reports[int(change[3])%len(c.reports)]
			if change[0]%12 < 11 {
				mutate(r, other, change[0]%12, int(change[1]), int(change[2]))
				continue
			}
			c.submit(r)
			c.wait(time.Duration(change[1]%2) * blockTime)
			r = clone(other)
		}
		c.submit(r)
	})
}

func (c *fuzzed) copyFor(t *testing.T) *fuzzed {
	t.Helper()
	chain := *c.chain
	chain.t = t
	chain.state = c.state.Copy()
	contract := *c.contract
	contract.chain = &chain
	return &fuzzed{contract: &contract, reports: c.reports, signed: c.signed, current: c.current}
}

// submit passes a report to read, verify, readMany and update, and checks what they return and store.
func (c *fuzzed) submit(r *contracts.Report) {
	var pairs []string
	for _, p := range r.Prices {
		pairs = append(pairs, p.Pair)
		if entry, err := c.call("read", p.Pair, r); err == nil {
			c.mustBeSigned("read", p.Pair, entry...)
		}
		if entry, err := c.call("verify", p.Pair, r); err == nil && !c.current[claim(p.Pair, entry...)] {
			c.t.Errorf("verify returned %s, which no quorum of the current signers signed", claim(p.Pair, entry...))
		}
	}
	if values, err := c.call("readMany", pairs, r); err == nil {
		for i, e := range entriesOf(values) {
			c.mustBeSigned("readMany", pairs[i], e.Price, e.Round, e.ObservedAt)
		}
	}
	_, _ = c.call("update", r) // only the stored state matters
	pairs = append(pairs, "BTC-USD", "ETH-USD", "SOL-USD")
	values, err := c.call("newest", pairs)
	if err != nil {
		c.t.Fatal(err)
	}
	for i, e := range entriesOf(values) {
		if e.Price.Sign() > 0 || e.Round > 0 {
			c.mustBeSigned("newest", pairs[i], e.Price, e.Round, e.ObservedAt)
		}
	}
}

func (c *fuzzed) mustBeSigned(method, pair string, entry ...any) {
	if !c.signed[claim(pair, entry...)] {
		c.t.Errorf("%s returned %s, which no quorum signed", method, claim(pair, entry...))
	}
}

func clone(r *contracts.Report) *contracts.Report {
	c := *r
	c.Prices = slices.Clone(r.Prices)
	c.Proof = slices.Clone(r.Proof)
	c.Flags = slices.Clone(r.Flags)
	c.Signatures = slices.Clone(r.Signatures)
	return &c
}

// mutate changes one field of a report, or copies it from another report.
func mutate(r, other *contracts.Report, what byte, i, j int) {
	switch what {
	case 0:
		r.Prices = edit(r.Prices, other.Prices, i, j)
	case 1, 2:
		r.Proof = edit(r.Proof, other.Proof, i, j)
	case 3:
		r.Flags = edit(r.Flags, []bool{true, false}, i, j)
	case 4, 5:
		r.Signatures = edit(r.Signatures, other.Signatures, i, j)
	case 6:
		r.Round = other.Round
		r.ObservedAt = other.ObservedAt
		r.Proposer = other.Proposer
	case 7:
		r.Round += uint64(i-j) << (8 * (j % 8)) // also in the bits that the contract does not store
	case 8:
		r.ObservedAt += uint64(i-j) << (8 * (j % 8))
	case 9:
		if len(r.Prices) > 0 {
			r.Prices[i%len(r.Prices)].Price = big.NewInt(int64(j))
		}
	case 10:
		if len(r.Prices) > 0 {
			r.Prices[i%len(r.Prices)].Pair = []string{"BTC-USD", "ETH-USD", "ETH-USD\x00", ""}[j%4]
		}
	}
}

// edit deletes an element, swaps two, or inserts or substitutes an element from another list.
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
