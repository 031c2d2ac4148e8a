// Package read implements the commands that list stored prices: prices, candles and pairs.
package read

import (
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
)

const noLimit = math.MaxInt

// rangeFlags select rounds. input.Range reads them.
type rangeFlags struct {
	from string
	to   string
}

func (r *rangeFlags) register(c *cobra.Command) {
	f := c.Flags()
	cli.StartFlag(f, &r.from, "from",
		"only rounds that began at this `TIME` or later: 2026-11-27, '2026-11-27 18:34', unix seconds, -2h")
	cli.StartFlag(f, &r.from, "since",
		"only rounds of the last `TIME`, such as 24h or 7d; another name for --from")
	cli.TimeFlag(f, &r.to, "to",
		"only rounds that began before this `TIME`; the same day as --from means that whole day")
	c.MarkFlagsMutuallyExclusive("from", "since")
}

// explainEmpty says that a range has no price.
func explainEmpty(since, until time.Time) string {
	if !since.IsZero() && since.Equal(until) {
		return "no such price: the range ends where it begins; give a later --to"
	}
	return "no such price"
}
