// Package read implements the commands that list stored prices: prices, candles and pairs. It only parses flags and
// prints, and may use packages cli and listing for the rest.
package read

import (
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/listing"
)

// listFlags holds the flags that prices and candles share.
type listFlags struct {
	sourceFlags
	format cli.FormatFlags
	from   string
	to     string
	pair   price.Pair
	limit  int
	all    bool
}

// register adds all flags but --pair and --limit. items is the plural of what the command lists.
func (l *listFlags) register(c *cobra.Command, items string) {
	l.sourceFlags.register(c)
	l.format.Register(c)
	f := c.Flags()
	cli.StartFlag(f, &l.from, "from",
		"include rounds starting at or after `TIME`: 2026-11-27, '2026-11-27 18:34', a Unix timestamp, or -2h")
	cli.StartFlag(f, &l.from, "since",
		"include rounds from the last `DURATION`, such as 24h or 7d (alias for --from)")
	cli.TimeFlag(f, &l.to, "to",
		"include rounds starting before `TIME`; the same date as --from selects that whole day")
	f.BoolVar(&l.all, "all", false, "show all "+items)
	c.MarkFlagsMutuallyExclusive("from", "since")
}

// request validates the flags. If a time bounds the list, --limit has no default.
func (l *listFlags) request(env *cli.Env, c *cobra.Command, boundedByTime bool) (listing.Request, error) {
	if l.limit < 1 {
		return listing.Request{}, global.Usagef("--limit must be at least 1, got %d", l.limit)
	}
	since, until, err := input.Range(l.from, l.to, time.Now())
	if err != nil {
		return listing.Request{}, fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	env.NoteExcludedDay(l.to, until)
	request := listing.Request{Pair: l.pair, Since: since, Until: until, Limit: l.limit, Notes: env.Stderr}
	if l.all || (boundedByTime && !c.Flags().Changed("limit")) {
		request.Limit = math.MaxInt
	}
	return request, nil
}
