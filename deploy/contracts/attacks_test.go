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

// target is a contract with four members and a quorum of three, plus two keys that are not members.
type target struct {
	*contract
	keys    []signing.Key // ascending; the third and the last are not members
	signers []signing.Key // the first three members
	round   time.Time
}

func newTarget(t *testing.T) *target {
	t.Helper()
	keys := forge.Keys(t, 6)
	members := slices.Concat(keys[:2], keys[3:5])
	c := newChain(t).gossipPrice(members, 3)
	round := c.now
	c.wait(blockTime)
	return &target{contract: c, keys: keys, signers: members[:3], round: round}
}

func (c *target) signed(network string, round, observedAt time.Time, by ...signing.Key) *contracts.Report {
	return report(c.t, certify(c.t, network, round, observedAt, prices, by...), "ETH-USD")
}

func (c *target) honest() *contracts.Report { return c.signed(network, c.round, c.round, c.signers...) }

// expectRejected submits a report to update, read and readMany. Each must revert with want and store nothing.
func (c *target) expectRejected(what string, r *contracts.Report, want string) {
	c.t.Helper()
	pair := r.Prices[0].Pair
	for method, got := range map[string]string{
		"update":   c.result("update", r),
		"read":     c.result("read", pair, r),
		"readMany": c.result("readMany", []string{pair}, r),
	} {
		if got != want {
			c.t.Errorf("%s: %s = %s, want %s", what, method, got, want)
		}
	}
	c.expect("[[{0 0 0}]]", "newest", []string{pair})
}

func TestContractRejectsTamperedReports(t *testing.T) {
	t.Parallel()
	type r = *contracts.Report
	c := newTarget(t)
	for want, changes := range map[string]map[string]func(r){
		"NotASigner": {
			"another price":            func(r r) { r.Prices[0].Price.Add(r.Prices[0].Price, common.Big1) },
			"another pair":             func(r r) { r.Prices[0].Pair = "BTC-USD" },
			"pair in another case":     func(r r) { r.Prices[0].Pair = "eth-usd" },
			"another round":            func(r r) { r.Round-- },
			"another time":             func(r r) { r.ObservedAt-- },
			"another proposer":         func(r r) { r.Proposer[0]++ },
			"a signer twice":           func(r r) { r.Signatures[2] = r.Signatures[1] },
			"the last signer twice":    func(r r) { r.Signatures = append(r.Signatures, r.Signatures[2]) },
			"signers in wrong order":   func(r r) { slices.Reverse(r.Signatures[1:]) },
			"an empty signature":       func(r r) { r.Signatures[0] = contracts.Signature{} },
			"signature's other parity": func(r r) { r.Signatures[1].Vs[0] ^= 0x80 },
			"wrong proof":              func(r r) { r.Proof[0][0]++ },
			"no proof": func(r r) {
				r.Proof = nil
				r.Flags = nil
			},
		},
		"MerkleProofInvalidMultiproof": {
			"proof too long":  func(r r) { r.Proof = append(r.Proof, r.Proof[0]) },
			"proof too short": func(r r) { r.Proof = r.Proof[1:] },
		},
		"TooFewSignatures": {"nobody signed": func(r r) { r.Signatures = nil }},
		"ZeroPrice":        {"a price of 0": func(r r) { r.Prices[0].Price = new(big.Int) }},
		"OfTheFuture":      {"a round that overflows its storage field": func(r r) { r.Round += 1 << 40 }},
	} {
		for what, change := range changes {
			changed := c.honest()
			change(changed)
			c.expectRejected(what, changed, want)
		}
	}
	c.expect(done, "update", c.honest())
}

func TestContractRejectsInvalidSignerSets(t *testing.T) {
	t.Parallel()
	c := newTarget(t)
	by := func(indexes ...int) *contracts.Report {
		var keys []signing.Key
		for _, i := range indexes {
			keys = append(keys, c.keys[i])
		}
		return c.signed(network, c.round, c.round, keys...)
	}
	afterLast := by(1, 3, 4)
	afterLast.Signatures = append(afterLast.Signatures, afterLast.Signatures[2])
	c.expectRejected("a signer after the last", afterLast, "NotASigner")
	c.expectRejected("a non-member signed", by(0, 2, 4), "NotASigner")
	c.expectRejected("a non-member signed last", by(0, 1, 5), "NotASigner")
	c.expectRejected("a non-member signed too", by(0, 1, 2, 4), "NotASigner")
	c.expectRejected("too few signers", by(0, 1), "TooFewSignatures")
	c.expectRejected("another network", c.signed("other", c.round, c.round, c.signers...), "NotASigner")
	c.expect(done, "update", by(0, 1, 3, 4))
}

func TestContractRejectsStaleAndFutureReports(t *testing.T) {
	t.Parallel()
	c := newTarget(t)
	at := func(round, observedAt time.Time) *contracts.Report {
		return c.signed(network, round, observedAt, c.signers...)
	}
	oldest := c.now.Add(-maxAge)
	c.expectRejected("too old", at(c.round, oldest.Add(-time.Millisecond)), "TooOld")
	c.expectRejected("future round", at(c.now.Add(time.Second), c.round), "OfTheFuture")
	c.expectRejected("observed in this second", at(c.round, c.now), "OfTheFuture")
	c.expect(done, "update", at(c.round, oldest))
	c.expect(done, "update", at(c.now, c.now.Add(-time.Millisecond)))
}

// The caller of read chooses the pair, and the report can't override that.
func TestContractRejectsReportForAnotherPair(t *testing.T) {
	t.Parallel()
	c := newTarget(t)
	c.expect("NotASigner", "read", "BTC-USD", c.honest())
	c.expect("NoPrice", "readMany", []string{"ETH-USD", "BTC-USD"}, c.honest())
}

// A multiproof with no leaves returns its proof as the root, so the signatures over that root are valid.
func TestContractRejectsRootAsProof(t *testing.T) {
	t.Parallel()
	c := newTarget(t)
	r := c.honest()
	r.Prices = nil
	r.Flags = nil
	r.Proof = []common.Hash{common.Hash(certify(t, network, c.round, c.round, prices, c.signers...).Root)}
	c.expect("NothingNew", "update", r)
	c.expect("NoPrice", "read", "ETH-USD", r)
	c.expect("NoPrice", "readMany", []string{"ETH-USD"}, r)
}

func TestContractRejectsTamperedMultiproofs(t *testing.T) {
	t.Parallel()
	type r = *contracts.Report
	c := newTarget(t)
	certificate := certify(t, network, c.round, c.round, prices, c.signers...)
	for what, change := range map[string]func(r){
		"flags reordered":      func(r r) { slices.Reverse(r.Flags) },
		"proof reordered":      func(r r) { slices.Reverse(r.Proof) },
		"prices reordered":     func(r r) { slices.Reverse(r.Prices) },
		"another pair's price": func(r r) { r.Prices[0].Price = r.Prices[1].Price },
		"a price twice":        func(r r) { r.Prices[1] = r.Prices[0] },
		"an extra price": func(r r) {
			r.Prices = append(r.Prices, r.Prices[0])
			r.Flags = append(r.Flags, true)
		},
	} {
		changed := report(t, certificate, "BTC-USD", "SOL-USD")
		change(changed)
		if _, err := c.call("update", changed); err == nil {
			t.Errorf("%s: update succeeded, want a revert", what)
		}
		if got, err := c.call("readMany", []string{"BTC-USD"}, changed); err == nil {
			t.Errorf("%s: readMany = %v, want a revert", what, got)
		}
	}
	c.expect(done, "update", report(t, certificate, "BTC-USD", "SOL-USD"))
}
