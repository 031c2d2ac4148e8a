// Package read implements the commands that list stored prices: prices, candles and pairs.
package read

import (
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
)

const noLimit = math.MaxInt

// rangeFlags selects a range of rounds. The values are parsed by input.Range.
type rangeFlags struct {
	from string
	to   string
}

func (r *rangeFlags) register(c *cobra.Command) {
	f := c.Flags()
	cli.StartFlag(f, &r.from, "from",
		"include rounds starting at or after `TIME`: 2026-11-27, '2026-11-27 18:34', a Unix timestamp, or -2h")
	cli.StartFlag(f, &r.from, "since",
		"include rounds from the last `DURATION`, such as 24h or 7d (alias for --from)")
	cli.TimeFlag(f, &r.to, "to",
		"include rounds starting before `TIME`; the same date as --from selects that whole day")
	c.MarkFlagsMutuallyExclusive("from", "since")
}

// explainEmpty returns the notice for a query that matched no prices.
func explainEmpty(since, until time.Time) string {
	if !since.IsZero() && since.Equal(until) {
		return "no prices found: the time range is empty; use a later --to"
	}
	return "no prices found"
}
