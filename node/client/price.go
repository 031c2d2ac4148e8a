package client

import (
	"encoding/json"
	"fmt"
	"math/big"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// Price is a price that a quorum of the roster signed. It has only signed fields. Its JSON form leaves out the
// signatures, so store [Price.Row] if you want to verify it again.
type Price struct {
	ID           string      `json:"id"` // the digest that identifies this price, as in the prices table
	Network      string      `json:"network"`
	Pair         string      `json:"pair"`
	Price        price.Price `json:"price"`         // an exact decimal: print it with %s, or round it with Fixed(2)
	RoundTime    time.Time   `json:"round_time"`    // when the price's round started
	ObservedTime time.Time   `json:"observed_time"` // when the members observed the price

	row string
}

// E18 returns the exact price multiplied by 10^18, for arithmetic with math/big. It rarely fits in an int64.
func (p Price) E18() *big.Int {
	word := p.Price.Word()
	return new(big.Int).SetBytes(word[:])
}

// Row returns the price with its signatures, as JSON. Keep it as proof: [Verifier.Verify] and "gossip-price verify"
// can check it later.
func (p Price) Row() json.RawMessage { return json.RawMessage(p.row) }

// String returns a description such as "ETH-USD 3280.25 at 2027-01-15T08:00:00Z".
func (p Price) String() string {
	return fmt.Sprintf("%s %s at %s", p.Pair, p.Price, global.RFC3339(p.RoundTime))
}

// datedAt returns the time from which the price's age counts. The round selects the members, so its age counts too.
// Otherwise removed members could sign a fresh observed_time into a round from their term.
func (p Price) datedAt() time.Time {
	if p.ObservedTime.Before(p.RoundTime) {
		return p.ObservedTime
	}
	return p.RoundTime
}

// signedRow is a row without the fields that the signatures don't cover.
type signedRow struct {
	ID           signing.Digest          `json:"id"`
	Network      string                  `json:"network"`
	Pair         price.Pair              `json:"pair"`
	Price        price.Price             `json:"price"`
	RoundTime    consensus.Time          `json:"round_time"`
	ObservedTime consensus.Time          `json:"observed_time"`
	FirstSigner  signing.Address         `json:"first_signer"`
	SignData     []consensus.Attestation `json:"sign_data"`
	Proof        []signing.Digest        `json:"proof"`
}

// priceOf converts a row that has been verified.
func priceOf(row *consensus.Row) Price {
	text, _ := json.Marshal(signedRow{ // can't fail for a verified row
		ID: row.ID, Network: row.Network, Pair: row.Pair, Price: row.Price,
		RoundTime: row.RoundTime, ObservedTime: row.ObservedTime,
		FirstSigner: row.FirstSigner, SignData: row.SignData, Proof: row.Proof,
	})
	return Price{
		ID: row.ID.String(), Network: row.Network, Pair: string(row.Pair), Price: row.Price,
		RoundTime: row.RoundTime.Time, ObservedTime: row.ObservedTime.Time,
		row: string(text),
	}
}
