package read

import (
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/listing"
)

// PairsCommand returns the pairs command.
func PairsCommand(env *cli.Env) *cobra.Command {
	var flags sourceFlags
	var format cli.FormatFlags
	c := &cobra.Command{
		Use:   "pairs",
		Short: "List pairs with their latest price and 24-hour change",
		Long: `List every pair with its latest price and 24-hour change. The change is measured
from the first price stored in the last 24 hours.

If the network uses GP_DEVIATIONTHRESHOLD, the change is measured from the price
that was current 24 hours ago. A node does this automatically. When reading from
a database, pass --heartbeat.`,
		Example: `  gossip-price pairs
  gossip-price pairs --url http://10.0.0.7:9000 --json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return flags.read(c.Context(), env.Stderr, func(source listing.Source) error {
				pairs, err := source.Pairs(c.Context())
				if err != nil {
					return err
				}
				return newPairWriter(env.Stdout, format).Write(pairs)
			})
		},
	}
	flags.register(c)
	flags.registerTiming(c)
	format.Register(c)
	return c
}

func newPairWriter(out io.Writer, format cli.FormatFlags) *cli.ListWriter[api.Pair] {
	return &cli.ListWriter[api.Pair]{
		Out:    out,
		Format: format,
		Header: []string{
			"pair", "price", "round_time", "open_24h", "open_time", "change_24h_percent", "stale", "made_up",
		},
		Record: pairRecord,
		Columns: []cli.Column{
			{Title: "pair"},
			{Title: "round"},
			{Title: "price", Right: true},
			{Title: "change", Right: true},
			{Title: "since", Right: true},
			{Right: true}, // optional note
		},
		Cells: pairCells,
	}
}

// pairRecord returns a CSV record. Unknown values are left empty.
func pairRecord(pair *api.Pair) []string {
	record := []string{string(pair.Pair), "", "", "", "", "", "", ""}
	if pair.Price != nil {
		record[1] = pair.Price.String()
		record[2] = pair.RoundTime.UTC().Format(consensus.TimeFormat)
	}
	if pair.Open != nil && pair.Change != nil {
		record[3] = pair.Open.String()
		record[4] = pair.OpenTime.UTC().Format(consensus.TimeFormat)
		record[5] = *pair.Change
	}
	if pair.Stale != nil { // these two columns are only available from a node
		record[6] = strconv.FormatBool(*pair.Stale)
		record[7] = strconv.FormatBool(pair.MadeUp)
	}
	return record
}

// pairCells returns a table row.
func pairCells(pair *api.Pair) []string {
	if pair.Price == nil && pair.Halted {
		return []string{string(pair.Pair), "halted"}
	} else if pair.Price == nil {
		return []string{string(pair.Pair), "no price yet"}
	}
	change := "-"
	since := "-"
	if pair.Open != nil {
		change = formatChange(*pair.Open, *pair.Price)
		since = input.FormatTime(pair.OpenTime.Time)
	}
	cells := []string{string(pair.Pair), input.FormatTime(pair.RoundTime.Time), pair.Price.String(), change, since}
	switch {
	case pair.MadeUp:
		cells = append(cells, "synthetic")
	case pair.Halted:
		cells = append(cells, "halted")
	case pair.Stale != nil && *pair.Stale:
		cells = append(cells, "stale")
	}
	return cells
}

func formatChange(from, to price.Price) string {
	percent := from.PercentChange(to, 2)
	if to.Compare(from) > 0 && percent != "0.00" {
		return "+" + percent + "%"
	}
	return percent + "%"
}
