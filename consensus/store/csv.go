package store

import (
	"encoding/json"
	"strconv"

	"github.com/gossip-price/gossip-price/consensus"
)

// This file defines the CSV format of the commands and the API. Add new columns at the end.

// RowHeader returns the CSV header for RowRecord.
func RowHeader() []string {
	return []string{
		"round_time", "pair", "price", "lowest", "highest", "observers", "network", "id", "first_signer",
		"observed_time", "lastsigned_time", "created_time", "proof", "sign_data",
	}
}

// RowRecord returns a row as a CSV record, in a format that 'gossip-price verify' accepts.
func RowRecord(r *consensus.Row) []string {
	proof, _ := json.Marshal(r.Proof) // marshaling hashes and signatures can't fail
	signed, _ := json.Marshal(r.SignData)
	return []string{
		r.RoundTime.Format(consensus.TimeFormat),
		string(r.Pair),
		r.Price.String(),
		r.Lowest.String(),
		r.Highest.String(),
		strconv.Itoa(r.Observers),
		r.Network,
		r.ID.String(),
		r.FirstSigner.String(),
		r.ObservedTime.Format(consensus.TimeFormat),
		r.LastSignedTime.Format(consensus.TimeFormat),
		r.CreatedTime.Format(consensus.TimeFormat),
		string(proof),
		string(signed),
	}
}

// CandleHeader returns the CSV header for CandleRecord.
func CandleHeader() []string {
	return []string{"start", "pair", "open", "high", "low", "close", "count", "twap"}
}

// CandleRecord returns a candle as a CSV record.
func CandleRecord(c *Candle) []string {
	return []string{
		timeText(c.Start.Time),
		string(c.Pair),
		c.Open.String(),
		c.High.String(),
		c.Low.String(),
		c.Close.String(),
		strconv.Itoa(c.Count),
		c.TWAP.String(),
	}
}
