package admin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/devkeys"
)

// Pair is the --json representation of a pair that has a linked feed or is paused.
type Pair struct {
	Pair   price.Pair      `json:"pair"`
	Feed   signing.Address `json:"feed,omitzero"`
	Paused bool            `json:"paused"`
}

// CheckSigned returns an error unless pair is one of the signed pairs. A contract accepts any name, so nothing else
// would notice a typo.
func CheckSigned(pair price.Pair, signed []price.Pair) error {
	if slices.Contains(signed, pair) {
		return nil
	}
	return fmt.Errorf("the network doesn't sign %s; its GP_PAIRS has %.300s", pair, strings.Trim(fmt.Sprint(signed), "[]"))
}

// describePairs lists the pairs with a feed or a pause, and warns of what leaves consumers without a price.
func (c *Comparison) describePairs(state State) {
	if state.PairsErr != nil {
		c.Warnings = append(c.Warnings, fmt.Sprintf("the feeds and pauses were not checked: %v", state.PairsErr))
	}
	for _, pair := range slices.Sorted(maps.Keys(state.Pairs)) {
		stored := state.Pairs[pair]
		if stored.Paused || stored.Feed != (signing.Address{}) {
			c.Pairs = append(c.Pairs, Pair{pair, stored.Feed, stored.Paused})
		}
		if stored.Paused {
			c.Warnings = append(c.Warnings, fmt.Sprintf(
				"%s is paused, so consumers get no price until the owner sends the call from 'contract resume'", pair))
		}
	}
	if devkeys.Has(state.Guardian) {
		c.Warnings = append(c.Warnings, "the guardian's private key is publicly known, so anyone can pause any pair")
	}
}
