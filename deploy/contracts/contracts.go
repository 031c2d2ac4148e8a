// Package contracts embeds the compiled GossipPrice and PriceFeed contracts. It also encodes their calldata,
// reads a deployed contract's state, and plans the calls that keep a contract in sync with the roster.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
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
	Bytecode hexutil.Bytes `json:"bytecode"` // creation code, without constructor arguments
}

// Read returns the embedded contract with the given name, "GossipPrice" or "PriceFeed".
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

// readGossipPrice parses the GossipPrice artifact once. The result is shared, so callers must not modify it.
var readGossipPrice = sync.OnceValues(func() (Contract, error) { return Read("GossipPrice") })

// Report is the argument of GossipPrice.update and GossipPrice.read: prices from one certificate, with the
// Merkle proof and signatures that authenticate them.
type Report struct {
	Round      uint64         `json:"round"`      // unix seconds
	ObservedAt uint64         `json:"observedAt"` // unix milliseconds
	Proposer   common.Address `json:"proposer"`
	Prices     []Price        `json:"prices"`
	Proof      []common.Hash  `json:"proof"`
	Flags      []bool         `json:"flags"`
	Signatures []Signature    `json:"signatures"`
}

// Price is a pair's price, scaled by 10^18.
type Price struct {
	Pair  string
	Price *big.Int
}

// MarshalJSON encodes the price as a string, because a JavaScript number would lose precision.
func (p Price) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"pair": p.Pair, "price": p.Price.String()})
}

// Signature is a compact signature (EIP-2098). Vs is s with the y parity in its highest bit.
type Signature struct {
	R  common.Hash `json:"r"`
	Vs common.Hash `json:"vs"`
}

// NewReport builds a report from rows of a single certificate, sorted by pair. It returns an error wrapping
// global.ErrMalformed if the rows are unsorted or come from different certificates.
func NewReport(rows []consensus.Row) (Report, error) {
	if len(rows) == 0 {
		return Report{}, fmt.Errorf("build report: %w: no rows", global.ErrMalformed)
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
		return Report{}, fmt.Errorf("build report: %w", err)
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

// Calldata returns the ABI-encoded call to GossipPrice.update with the report.
func (r *Report) Calldata() ([]byte, error) {
	c, err := readGossipPrice()
	if err != nil {
		return nil, err
	}
	return c.ABI.Pack("update", r)
}
