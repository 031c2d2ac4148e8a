// Package logattr formats the round attributes of a node's log records. It may use consensus, but does no I/O.
package logattr

import (
	"encoding/json"
	"log/slog"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
)

// RoundTime formats the round_time log attribute the same way as the API and the rows.
func RoundTime(round consensus.Round) string { return round.Start().UTC().Format(consensus.TimeFormat) }

// WithRounds returns a logger for a message about prices that may span several rounds. round_time is the
// newest round and first_round_time the oldest. prices must not be empty.
func WithRounds[P any](log *slog.Logger, prices []P, roundOf func(P) consensus.Round) *slog.Logger {
	first := roundOf(prices[0])
	last := first
	for _, p := range prices {
		first = min(first, roundOf(p))
		last = max(last, roundOf(p))
	}
	if first == last {
		return log.With("round_time", RoundTime(last))
	}
	return log.With("round_time", RoundTime(last), "first_round_time", RoundTime(first))
}

// WithCertificates is WithRounds for a message about certificates.
func WithCertificates(log *slog.Logger, list []*consensus.Certificate) *slog.Logger {
	return WithRounds(log, list, func(c *consensus.Certificate) consensus.Round { return c.Round })
}

// Round formats the round log attribute as a UTC time of day.
type Round consensus.Round

// String returns the form used in text logs.
func (r Round) String() string { return input.FormatClock(consensus.Round(r).Start()) }

// MarshalJSON returns the form used in JSON logs, which programs parse. It has no trailing Z.
func (r Round) MarshalJSON() ([]byte, error) {
	return json.Marshal(consensus.Round(r).Start().Format(time.TimeOnly))
}
