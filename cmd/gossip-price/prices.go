package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file has the command. prices_list.go reads the rows, and prices_output.go writes them.

// pricesFlags are the flags of the command prices.
type pricesFlags struct {
	pair     price.Pair
	network  string
	limit    int
	all      bool
	follow   bool
	at       string
	from     string
	to       string
	json     bool
	csv      bool
	node     string
	database string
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
  gossip-price prices --from -2h --url http://10.0.0.7:9000
  gossip-price prices --all --json | gossip-price verify --signers roster.txt`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return p.prices(c, &flags) },
	}
	flags.register(c)
	return c
}

func (p *pricesFlags) register(c *cobra.Command) {
	f := c.Flags()
	pairFlag(f, &p.pair, "", "only this `PAIR`, such as ETH-USD")
	textFlag(f, &p.network, "network", "`NAME` of the network; default GP_NETWORK")
	intFlag(f, &p.limit, "limit", 20, "at most `N` prices")
	f.BoolVar(&p.all, "all", false, "all prices")
	f.BoolVar(&p.follow, "follow", false, "go on with new prices as they are stored, until ctrl-C")
	timeFlag(f, &p.at, "at",
		"the price at this `TIME`: the last round that began at or before it, with --pair that pair's")
	timeFlag(f, &p.from, "from",
		"only rounds that began at this `TIME` or later: 2026-11-27, '2026-11-27 18:34', unix seconds, -2h")
	timeFlag(f, &p.to, "to",
		"only rounds that began before this `TIME`; the same day as --from means that whole day")
	f.BoolVar(&p.json, "json", false, "one JSON object a line, which 'verify' checks")
	f.BoolVar(&p.csv, "csv", false, "CSV with all columns, which spreadsheets read and 'verify' checks")
	textFlag(f, &p.node, "url", "ask the node at this `URL`, such as http://10.0.0.7:9000, not the database")
	f.StringVar(&p.database, "database", "",
		"price store `URL`, postgres://.. or sqlite:FILE; default GP_DATABASEURL, else prices.db in GP_DATADIR")
	c.MarkFlagsMutuallyExclusive("json", "csv")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	c.MarkFlagsMutuallyExclusive("at", "from")
	c.MarkFlagsMutuallyExclusive("at", "to")
	c.MarkFlagsMutuallyExclusive("follow", "all", "at", "to")
	for _, name := range []string{"database", "network", "follow"} {
		c.MarkFlagsMutuallyExclusive("url", name)
	}
}

func (p *program) prices(c *cobra.Command, flags *pricesFlags) error {
	l, err := p.newListing(flags, c.Flags().Changed("limit"))
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	if flags.node != "" {
		node, err := client(flags.node)
		if err != nil {
			return err
		}
		return l.run(c.Context(), node)
	}
	if err := flags.fillFromSettings(); err != nil {
		return err
	}
	l.query.Network = flags.network
	prices, err := openPrices(c.Context(), flags.database)
	if err != nil {
		return err
	}
	return errors.Join(l.run(c.Context(), prices), prices.Close())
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
		out:    &rowWriter{out: p.stdout, json: flags.json, csv: flags.csv},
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

// fillFromSettings takes the database and the network from the settings, unless flags name them.
func (p *pricesFlags) fillFromSettings() error {
	database, err := parseDatabase("--database", p.database)
	if err != nil {
		return err
	}
	p.database = database
	if p.database != "" && p.network != "" {
		return nil
	}
	cfg, err := config.LoadWithoutRoster()
	if err != nil {
		return err
	}
	p.database = cmp.Or(p.database, cfg.StoreURL())
	p.network = cmp.Or(p.network, cfg.Network)
	return nil
}

// openPrices opens a price store. It makes no file.
func openPrices(ctx context.Context, url string) (store.Prices, error) {
	if file, embedded := config.EmbeddedStore(url); embedded {
		if _, err := os.Stat(file); err != nil {
			const wayOut = "name another one with --database, or a running node with --url"
			return nil, fmt.Errorf("no price store: %w; %s", err, wayOut)
		}
	}
	return store.OpenReader(ctx, url)
}
