package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

// listing says which rows of a price store are shown, and how.
type listing struct {
	query     store.Query
	at        time.Time // one round, by a time in it
	limit     int       // 0: no limit
	all       bool
	follow    bool
	json, csv bool
	begun     bool // the header is written
	out       io.Writer
	notes     io.Writer
}

func (p *program) pricesCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "prices",
		Short: "Show the stored prices, the newest first",
		Example: `  gossip-price prices
  gossip-price prices --follow --pair ETH-USD
  gossip-price prices --at 2026-11-27T18:34:00Z
  gossip-price prices --from 2026-11-01 --to 2026-12-01 --csv > month.csv
  gossip-price prices --from 2026-11-27 --url http://10.0.0.7:9000
  gossip-price prices --all --json | gossip-price verify --signers roster.txt`,
		Args: cobra.NoArgs,
	}
	l := &listing{out: p.stdout, notes: p.stderr}
	f := c.Flags()
	pair := f.String("pair", "", "only this `PAIR`, such as ETH-USD")
	f.StringVar(&l.query.Network, "network", "", "`NAME` of the network; default GP_NETWORK")
	intFlag(f, &l.limit, "limit", 20, "at most `N` prices")
	f.BoolVar(&l.all, "all", false, "all prices")
	f.BoolVar(&l.follow, "follow", false, "go on with new prices as they are stored, until ctrl-C")
	timeFlag(c, &l.at, "at", "the price at this `TIME`: the last round that began at or before it, with --pair that pair's")
	timeFlag(c, &l.query.Since, "from", "only rounds that began at this `TIME` or later: 2026-11-27, 2026-11-27T18:34:00Z")
	timeFlag(c, &l.query.Until, "to", "only rounds that began before this `TIME`")
	f.BoolVar(&l.json, "json", false, "one JSON object a line, which 'verify' checks")
	f.BoolVar(&l.csv, "csv", false, "CSV with all columns, which spreadsheets read and 'verify' checks")
	node := f.String("url", "", "ask the node at this `URL`, such as http://10.0.0.7:9000, not the database")
	database := f.String("database", "",
		"price store `URL`, postgres://.. or sqlite:FILE; default GP_DATABASEURL, else prices.db in GP_DATADIR")
	c.MarkFlagsMutuallyExclusive("json", "csv")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	c.MarkFlagsMutuallyExclusive("at", "from")
	c.MarkFlagsMutuallyExclusive("at", "to")
	c.MarkFlagsMutuallyExclusive("follow", "all", "at", "to")
	for _, name := range []string{"database", "network", "follow"} {
		c.MarkFlagsMutuallyExclusive("url", name)
	}
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		if *pair != "" {
			if l.query.Pair, err = price.ParsePair(*pair); err != nil {
				return fmt.Errorf("%w: --pair: %w", global.ErrUsage, err)
			}
		}
		bounded := !l.at.IsZero() || !l.query.Since.IsZero() && !l.follow // by times
		if l.all || bounded && !f.Changed("limit") {
			l.limit = 0
		} else if l.limit < 1 {
			return fmt.Errorf("%w: --limit %d, want at least 1", global.ErrUsage, l.limit)
		}
		if *node != "" {
			return l.run(c.Context(), api.NewClient(*node))
		}
		prices, err := l.open(c.Context(), *database)
		if err != nil {
			return err
		}
		return errors.Join(l.run(c.Context(), prices), prices.Close())
	}
	return c
}

// timeFlag adds a flag for a day or a time, in UTC unless it has an offset.
func timeFlag(c *cobra.Command, at *time.Time, name, usage string) {
	c.Flags().Func(name, usage, func(text string) (err error) {
		*at, err = parseTime(text)
		return err
	})
}

// parseTime reads a day or a time. The last format is that of Postgres, and of this program's tables.
func parseTime(text string) (time.Time, error) {
	for _, format := range []string{time.RFC3339, time.DateOnly, time.DateTime, "2006-01-02 15:04:05Z07"} {
		if at, err := time.Parse(format, text); err == nil {
			return at, nil
		}
	}
	return time.Time{}, errors.New("want a time such as 2026-11-27 or 2026-11-27T18:34:00Z")
}

// open opens the price store and chooses the network that the flags name, or those of the settings. It makes no file.
func (l *listing) open(ctx context.Context, url string) (store.Prices, error) {
	if url == "" || l.query.Network == "" {
		cfg, err := config.LoadWithoutRoster()
		if err != nil {
			return nil, err
		}
		url, l.query.Network = cmp.Or(url, cfg.StoreURL()), cmp.Or(l.query.Network, cfg.Network)
	}
	if file, embedded := config.EmbeddedStore(url); embedded {
		if _, err := os.Stat(file); err != nil {
			return nil, fmt.Errorf("no price store: %w; name another one with --database, or a running node with --url", err)
		}
	}
	return store.OpenReader(ctx, url)
}

func (l *listing) run(ctx context.Context, prices store.Lister) error {
	if !l.at.IsZero() {
		l.query.Until = l.at.Truncate(time.Second).Add(time.Second) // which is excluded
		newest := listing{query: l.query, limit: 1, notes: io.Discard}
		err := newest.pages(ctx, prices, func(rows []consensus.Row) error {
			for i := range rows {
				l.query.Since = rows[i].RoundTime.Time
			}
			return nil
		})
		if err != nil {
			return err
		}
		if l.query.Since.IsZero() {
			return fmt.Errorf("no price of %s or before", l.at.UTC().Format(timeFormat))
		}
	}
	if !l.follow {
		return l.pages(ctx, prices, l.write)
	}
	var shown []consensus.Row // the newest come last
	err := l.pages(ctx, prices, func(rows []consensus.Row) error {
		shown = append(shown, rows...)
		return nil
	})
	slices.Reverse(shown)
	if err == nil {
		err = l.write(shown)
	}
	if err != nil {
		return err
	}
	return l.news(ctx, store.Follow(prices, l.query, shown))
}

// pages reads the rows that are asked for, the newest first, page by page.
func (l *listing) pages(ctx context.Context, prices store.Lister, take func([]consensus.Row) error) error {
	q := l.query
	count, junk := 0, 0
	defer func() {
		if junk > 0 {
			fmt.Fprintf(l.notes, "%d entries of the table are left out: they are no prices\n", junk)
		}
	}()
	for {
		q.Limit = store.MaxRows
		if l.limit > 0 {
			q.Limit = min(l.limit-count, store.MaxRows)
		}
		page, err := prices.List(ctx, q)
		if err != nil {
			return err
		}
		if count+len(page.Rows) == 0 && page.Next == "" && !l.follow {
			note := "no such price"
			if q.Network != "" {
				some, err := prices.List(ctx, store.Query{Network: q.Network, Limit: 1})
				if err == nil && len(some.Rows)+some.Junk == 0 {
					note = "no price of network " + q.Network + " in this database; choose another network with --network"
				}
			}
			fmt.Fprintln(l.notes, note)
		}
		if err := take(page.Rows); err != nil {
			return err
		}
		count, junk = count+len(page.Rows), junk+page.Junk
		q.Below = page.Next
		if page.Next == "" || (l.limit > 0 && count == l.limit) {
			return nil
		}
	}
}

const (
	followPeriod = time.Second      // between two looks for new rows
	followRetry  = 10 * time.Second // after the store could not be read
)

// news writes new rows until ctx ends.
func (l *listing) news(ctx context.Context, follower *store.Follower) error {
	for wait := time.Duration(0); global.Wait(ctx, wait); {
		rows, err := follower.Next(ctx)
		wait = followPeriod
		if err != nil && ctx.Err() == nil {
			wait = followRetry
			fmt.Fprintf(l.notes, "the price store can't be read, next try in %s, no price will be missed: %v\n", wait, err)
		}
		if err := l.write(rows); err != nil {
			return err
		}
	}
	return nil
}

// timeFormat is how times in UTC are shown to people.
const timeFormat = "2006-01-02 15:04:05Z"

const rowFormat = "%-20s  %-12s  %20v  %4v  %6v  %s\n"

// write writes rows, and the header before the first ones.
func (l *listing) write(rows []consensus.Row) error {
	var text bytes.Buffer
	switch {
	case l.begun || l.json:
	case l.csv:
		fmt.Fprintln(&text, "round_time,pair,price,lowest,highest,observers,network,id,first_signer,"+
			"observed_time,lastsigned_time,created_time,proof,sign_data")
	default:
		fmt.Fprintf(&text, rowFormat, "round", "pair", "price", "seen", "signed", "id")
	}
	l.begun = true
	lines, table := json.NewEncoder(&text), csv.NewWriter(&text)
	for i := range rows {
		r := &rows[i]
		var err error
		switch {
		case l.json:
			err = lines.Encode(r)
		case l.csv:
			err = table.Write(record(r))
		default:
			fmt.Fprintf(&text, rowFormat, r.RoundTime.Format(timeFormat), r.Pair, r.Price,
				r.Observers, len(r.SignData), r.ID.Short())
		}
		if err != nil {
			return fmt.Errorf("write prices: %w", err)
		}
	}
	table.Flush()
	if _, err := l.out.Write(text.Bytes()); err != nil {
		return fmt.Errorf("write prices: %w", err)
	}
	return nil
}

// record returns the columns of a row in the order of the header, as psql writes them too.
func record(r *consensus.Row) []string {
	proof, _ := json.Marshal(r.Proof) // hashes and signatures have JSON
	signed, _ := json.Marshal(r.SignData)
	at := func(t consensus.Time) string { return t.Format(consensus.TimeFormat) }
	return []string{
		at(r.RoundTime), string(r.Pair), r.Price.String(), r.Lowest.String(), r.Highest.String(), strconv.Itoa(r.Observers),
		r.Network, r.ID.String(), r.FirstSigner.String(), at(r.ObservedTime), at(r.LastSignedTime), at(r.CreatedTime),
		string(proof), string(signed),
	}
}
