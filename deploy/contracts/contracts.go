// Package contracts has the compiled contracts that keep prices on an EVM chain, and what they take.
package contracts

import (
	"embed"
	"encoding/json"
	"fmt"
	"math/big"
	"sync"

	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

//go:embed GossipPrice.json PriceFeed.json
var compiled embed.FS

// Contract is a compiled contract.
type Contract struct {
	ABI      abi.ABI       `json:"abi"`
	Bytecode hexutil.Bytes `json:"bytecode"` // without the constructor's arguments
}

// Read returns the contract of a name: GossipPrice or PriceFeed.
func Read(name string) (Contract, error) {
	var c Contract
	data, err := compiled.ReadFile(name + ".json")
	if err == nil {
		err = json.Unmarshal(data, &c)
	}
	if err != nil {
		return Contract{}, fmt.Errorf("read contract %s: %w", name, err)
	}
	return c, nil
}

// readGossipPrice parses the contract once. The result is shared, so callers must not change it.
var readGossipPrice = sync.OnceValues(func() (Contract, error) { return Read("GossipPrice") })

// Report is what GossipPrice.update and GossipPrice.read take: prices of one certificate, and what proves them.
type Report struct {
	Round      uint64         `json:"round"`      // unix seconds
	ObservedAt uint64         `json:"observedAt"` // unix milliseconds
	Proposer   common.Address `json:"proposer"`
	Prices     []Price        `json:"prices"`
	Proof      []common.Hash  `json:"proof"`
	Flags      []bool         `json:"flags"`
	Signatures []Signature    `json:"signatures"`
}

// Price is the price of a pair, times 10^18.
type Price struct {
	Pair  string
	Price *big.Int
}

// MarshalJSON writes the price as text, for numbers of JavaScript have no room for it.
func (p Price) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"pair": p.Pair, "price": p.Price.String()})
}

// Signature is r and s with v in its highest bit (EIP-2098).
type Signature struct {
	R  common.Hash `json:"r"`
	Vs common.Hash `json:"vs"`
}

// NewReport returns the report of some rows of one certificate, ascending by pair. Rows of several certificates, or in
// another order, get an error that wraps global.ErrMalformed.
func NewReport(rows []consensus.Row) (Report, error) {
	if len(rows) == 0 {
		return Report{}, fmt.Errorf("make report: %w: no rows", global.ErrMalformed)
	}
	r := Report{
		Round: uint64(rows[0].Round()), ObservedAt: uint64(rows[0].ObservedTime.UnixMilli()),
		Proposer: common.Address(rows[0].FirstSigner),
	}
	ids, proofs := make([]signing.Digest, len(rows)), make([][]signing.Digest, len(rows))
	for i, row := range rows {
		ids[i], proofs[i] = row.ID, row.Proof
		word := row.Price.Word()
		r.Prices = append(r.Prices, Price{string(row.Pair), new(big.Int).SetBytes(word[:])})
	}
	proof, flags, err := signing.Multiproof(ids, proofs)
	if err != nil {
		return Report{}, fmt.Errorf("make report: %w", err)
	}
	r.Flags = flags
	for _, hash := range proof {
		r.Proof = append(r.Proof, common.Hash(hash))
	}
	for _, a := range rows[0].SignData {
		s := Signature{common.Hash(a.Signature[:32]), common.Hash(a.Signature[32:64])}
		s.Vs[0] |= (a.Signature[64] - 27) << 7
		r.Signatures = append(r.Signatures, s)
	}
	return r, nil
}

// Calldata returns what a transaction has to carry to call GossipPrice.update with the report.
func (r *Report) Calldata() ([]byte, error) {
	c, err := readGossipPrice()
	if err != nil {
		return nil, err
	}
	return c.ABI.Pack("update", r)
}
