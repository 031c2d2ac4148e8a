package read

import (
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/listing"
)

type pricesFlags struct {
	listFlags
	follow bool
	at     string
}

// PricesCommand returns the prices command.
func PricesCommand(env *cli.Env) *cobra.Command {
	var flags pricesFlags
	c := &cobra.Command{
		Use:   "prices",
		Short: "List stored prices, newest first",
		Long: `List stored prices, newest first, from the database or from a running node.
The --json and --csv formats include signatures and proofs, so you can check
them with 'gossip-price verify'. With --url, --at also finds prices that are
signed but not stored yet.`,
		Example: `  gossip-price prices
  gossip-price prices --follow --pair ETH-USD
  gossip-price prices --at 2026-11-27T18:34:00Z
  gossip-price prices --since 24h --url http://10.0.0.7:9000

  # Export one day, or one month
  gossip-price prices --from 2026-11-27 --to 2026-11-27 --csv > day.csv
  gossip-price prices --from 2026-11-01 --to 2026-12-01 --csv > november.csv

  # Verify every stored price
  gossip-price prices --all --json | gossip-price verify --signers roster.txt`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runPrices(env, c, &flags) },
	}
	flags.register(c)
	return c
}

func (p *pricesFlags) register(c *cobra.Command) {
	p.listFlags.register(c, "prices")
	f := c.Flags()
	cli.PairFlag(f, &p.pair, "", "show only this `PAIR`, such as ETH-USD")
	cli.IntFlag(f, &p.limit, "limit", 20, "show at most `N` prices")
	f.BoolVar(&p.follow, "follow", false, "keep printing new prices as they are stored")
	cli.TimeFlag(f, &p.at, "at",
		"show the last round that started at or before `TIME` (with --pair, the last round for that pair)")
	f.Lookup("csv").Usage = "print CSV with all columns"
	c.MarkFlagsMutuallyExclusive("all", "limit")
	c.MarkFlagsMutuallyExclusive("at", "from", "since")
	c.MarkFlagsMutuallyExclusive("at", "to")
	c.MarkFlagsMutuallyExclusive("follow", "all", "at", "to")
}

func runPrices(env *cli.Env, c *cobra.Command, flags *pricesFlags) error {
	if c.Flags().Changed("url") && flags.follow {
		return global.Usagef("--follow reads the database, so it can't be used with --url; " +
			"to follow a node, run: curl -N URL/v1/stream")
	}
	request, err := flags.request(env, c, flags.at != "" || (flags.from != "" && !flags.follow))
	if err != nil {
		return err
	}
	ctx := c.Context()
	prices := listing.Prices{Request: request, Write: newPriceWriter(env.Stdout, flags.format).Write}
	return flags.read(ctx, env.Stderr, func(source listing.Source) error {
		switch {
		case flags.follow:
			return prices.Follow(ctx, source)
		case flags.at != "":
			at, _ := input.TimeBefore(flags.at, time.Now()) // the flag has validated it
			return prices.Round(ctx, source, at)
		default:
			return prices.List(ctx, source)
		}
	})
}

// newPriceWriter returns a writer with fixed column widths, so that rows printed by --follow line up.
func newPriceWriter(out io.Writer, format cli.FormatFlags) *cli.ListWriter[consensus.Row] {
	return &cli.ListWriter[consensus.Row]{
		Out:    out,
		Format: format,
		Header: store.RowHeader(),
		Record: store.RowRecord,
		Columns: []cli.Column{
			{Title: "round", Width: 20},
			{Title: "pair", Width: 12},
			{Title: "price", Width: 20, Right: true},
			{Title: "observers", Width: 9, Right: true},
			{Title: "signers", Width: 7, Right: true},
			{Title: "id"},
		},
		Cells: func(r *consensus.Row) []string {
			return []string{
				input.FormatTime(r.RoundTime.Time),
				string(r.Pair),
				r.Price.String(),
				strconv.Itoa(r.Observers),
				strconv.Itoa(len(r.SignData)),
				r.ID.Short(),
			}
		},
	}
}
