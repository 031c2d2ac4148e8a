package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file has the command. prices_list.go reads the rows, and prices_output.go writes them.

// pricesFlags are the flags of the command prices.
type pricesFlags struct {
	sourceFlags
	rangeFlags
	formatFlags
	pair   price.Pair
	limit  int
	all    bool
	follow bool
	at     string
}

func (p *program) pricesCommand() *cobra.Command {
	var flags pricesFlags
	c := &cobra.Command{
		Use:   "prices",
		Short: "Show the stored prices, the newest first",
		Example: `  gossip-price prices
  gossip-price prices --follow --pair ETH-USD
  gossip-price prices --at 2026-11-27T18:34:00Z
  gossip-price prices --from 2026-11-27 --to 2026-11-27     # that day
  gossip-price prices --from 2026-11-01 --to 2026-12-01 --csv > november.csv
  gossip-price prices --since 24h --url http://10.0.0.7:9000
  gossip-price prices --all --json | gossip-price verify --signers roster.txt`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return p.prices(c, &flags) },
	}
	flags.register(c)
	return c
}

func (p *pricesFlags) register(c *cobra.Command) {
	p.sourceFlags.register(c)
	p.rangeFlags.register(c)
	f := c.Flags()
	pairFlag(f, &p.pair, "", "only this `PAIR`, such as ETH-USD")
	intFlag(f, &p.limit, "limit", 20, "at most `N` prices")
	f.BoolVar(&p.all, "all", false, "all prices")
	f.BoolVar(&p.follow, "follow", false, "go on with new prices as they are stored, until ctrl-C")
	timeFlag(f, &p.at, "at",
		"the price at this `TIME`: the last round that began at or before it, with --pair that pair's")
	f.BoolVar(&p.json, "json", false, "one JSON object a line, which 'verify' checks")
	f.BoolVar(&p.csv, "csv", false, "CSV with all columns, which spreadsheets read and 'verify' checks")
	c.MarkFlagsMutuallyExclusive("json", "csv")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	c.MarkFlagsMutuallyExclusive("at", "from", "since")
	c.MarkFlagsMutuallyExclusive("at", "to")
	c.MarkFlagsMutuallyExclusive("follow", "all", "at", "to")
	c.MarkFlagsMutuallyExclusive("url", "follow")
}

func (p *program) prices(c *cobra.Command, flags *pricesFlags) error {
	l, err := p.newListing(flags, c.Flags().Changed("limit"))
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	ctx := c.Context()
	return flags.read(ctx, p.stderr, func(source priceSource) error { return l.run(ctx, source) })
}

func (p *program) newListing(flags *pricesFlags, hasLimit bool) (*listing, error) {
	if flags.limit < 1 {
		return nil, fmt.Errorf("--limit %d, want at least 1", flags.limit)
	}
	now := time.Now()
	since, until, err := input.Range(flags.from, flags.to, now)
	if err != nil {
		return nil, err
	}
	l := &listing{
		query:  store.Query{Pair: flags.pair, Since: since, Until: until},
		limit:  flags.limit,
		follow: flags.follow,
		out:    newPriceWriter(p.stdout, flags.formatFlags),
		notes:  p.stderr,
	}
	boundedByTime := flags.at != "" || (flags.from != "" && !flags.follow)
	if flags.all || (boundedByTime && !hasLimit) {
		l.limit = noLimit
	}
	p.noteExcludedDay(flags.to, until)
	if flags.at == "" {
		return l, nil
	}
	at, err := input.TimeBefore(flags.at, now)
	l.at = &at
	return l, err
}
