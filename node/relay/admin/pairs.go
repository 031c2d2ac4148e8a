package admin

import (
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/devkeys"
)

// Pair is the --json representation of a pair's state in a contract.
type Pair struct {
	Pair   price.Pair      `json:"pair"`
	Feed   signing.Address `json:"feed,omitzero"`
	Paused bool            `json:"paused"`
	Price  price.Price     `json:"price,omitzero"` // the newest that the contract stores, even while paused
	Round  time.Time       `json:"round_time,omitzero"`
	Age    *int64          `json:"age_seconds,omitempty"` // since the price was observed
}

// Describe returns what the contract has for a pair.
func (s *State) Describe(pair price.Pair, now time.Time) Pair {
	stored := s.Pairs[pair]
	p := Pair{Pair: pair, Feed: stored.Feed, Paused: stored.Paused}
	if stored.Price != nil {
		p.Price, _ = price.Parse(new(big.Rat).SetFrac(stored.Price, big.NewInt(params.Ether)).FloatString(MaxDecimals))
		p.Round, p.Age = stored.Round, new(int64(max(now.Sub(stored.ObservedAt), 0)/time.Second))
	}
	return p
}

// CheckSigned returns an error unless pair is one of the signed pairs. A contract accepts any name, so nothing else
// would notice a typo.
func CheckSigned(pair price.Pair, signed []price.Pair) error {
	if slices.Contains(signed, pair) {
		return nil
	}
	return fmt.Errorf("the network doesn't sign %s; its GP_PAIRS has %.300s", pair, strings.Trim(fmt.Sprint(signed), "[]"))
}

// describePairs lists the signed pairs, and warns of what leaves consumers without a price.
func (c *Comparison) describePairs(state State, now time.Time) {
	if IsWrongAddress(state.PairsErr) {
		c.addDifference("%v", state.PairsErr)
	} else if state.PairsErr != nil {
		c.Warnings = append(c.Warnings, fmt.Sprintf("the feeds and pauses were not checked: %v", state.PairsErr))
	}
	for _, pair := range slices.Sorted(maps.Keys(state.Pairs)) {
		if c.Pairs = append(c.Pairs, state.Describe(pair, now)); state.Pairs[pair].Paused {
			c.Warnings = append(c.Warnings, fmt.Sprintf(
				"%s is paused, so consumers get no price until the owner sends the call from 'contract resume'", pair))
		}
	}
	if devkeys.Has(state.Guardian) {
		c.Warnings = append(c.Warnings, "the guardian's private key is publicly known, so anyone can pause any pair")
	}
}
