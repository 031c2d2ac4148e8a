package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

func (p *program) pairsCommand() *cobra.Command {
	var where storeFlags
	var pace paceFlags
	var format formatFlags
	c := &cobra.Command{
		Use:   "pairs",
		Short: "Show all pairs with their newest price and their change in 24 hours",
		Long: `The change goes from the first stored price of the last 24 hours to the newest price.

In a network with GP_DEVIATIONTHRESHOLD it starts at the price that held 24 hours ago. A node knows that.
For a database give --heartbeat.`,
		Example: `  gossip-price pairs
  gossip-price pairs --url http://10.0.0.7:9000 --json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			pairs, err := p.readPairs(c.Context(), &where, &pace)
			if err != nil {
				return err
			}
			return newPairWriter(p.stdout, format).write(pairs)
		},
	}
	where.register(c)
	pace.register(c)
	format.register(c)
	return c
}

func (p *program) readPairs(ctx context.Context, where *storeFlags, flags *paceFlags) ([]api.Pair, error) {
	if where.node != "" {
		node, err := client(where.node)
		if err != nil {
			return nil, err
		}
		answer, err := askPairs(ctx, node)
		noteReplay(p.stderr, &answer, "")
		return answer.Pairs, err
	}
	pace, err := flags.withSettings()
	if err != nil {
		return nil, err
	}
	var pairs []api.Pair
	err = p.readStore(ctx, where, func(s *networkStore) error {
		pace, err := s.completePace(ctx, pace, "")
		if err != nil {
			return err
		}
		pairs, err = storedPairs(ctx, s.series(pace))
		return err
	})
	return pairs, err
}

func askPairs(ctx context.Context, node *api.Client) (answer api.Pairs, err error) {
	err = node.Get(ctx, "/v1/pairs", nil, &answer)
	if errors.Is(err, api.ErrNotFound) {
		err = fmt.Errorf("%w; ask a gossip node of this version, or read its store with --database", err)
	}
	return answer, err
}

// noteReplay says if a node's prices are not live: those of a pair, or of all if it is empty.
func noteReplay(notes io.Writer, answer *api.Pairs, pair price.Pair) {
	isMadeUp := func(p api.Pair) bool { return p.MadeUp && p.Pair == pair }
	switch {
	case slices.ContainsFunc(answer.Pairs, isMadeUp):
		fmt.Fprintf(notes, "the prices of %s are made up by this node's source\n", pair)
	case answer.Source != "":
		fmt.Fprintln(notes, "this node's prices are recorded, not live")
	}
}

// storedPairs returns all pairs of which the store has a price.
func storedPairs(ctx context.Context, series *store.Series) ([]api.Pair, error) {
	names, err := series.Pairs(ctx)
	if err != nil {
		return nil, err
	}
	tickers, err := series.Tickers(ctx, names, time.Now().Add(-api.ChangeRange))
	pairs := make([]api.Pair, len(tickers))
	for i := range tickers {
		pairs[i] = api.PairOf(&tickers[i])
	}
	return pairs, err
}

func newPairWriter(out io.Writer, format formatFlags) *listWriter[api.Pair] {
	return &listWriter[api.Pair]{
		out:    out,
		format: format,
		header: []string{
			"pair", "price", "round_time", "open_24h", "open_time", "change_24h_percent", "stale", "made_up",
		},
		record: pairRecord,
		columns: []column{
			{title: "pair"},
			{title: "round"},
			{title: "price", right: true},
			{title: "change", right: true},
			{title: "since", right: true},
			{right: true}, // a note, if there is one
		},
		cells: pairCells,
	}
}

// pairRecord returns a line of CSV. What is not known is empty.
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
	if pair.Stale != nil { // only a node knows these two
		record[6] = strconv.FormatBool(*pair.Stale)
		record[7] = strconv.FormatBool(pair.MadeUp)
	}
	return record
}

// pairCells returns a line of the table.
func pairCells(pair *api.Pair) []string {
	if pair.Price == nil {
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
		cells = append(cells, "made up")
	case pair.Stale != nil && *pair.Stale:
		cells = append(cells, "old")
	}
	return cells
}

func formatChange(from, to price.Price) string {
	percent := from.PercentChange(to, 2)
	if to.Compare(from) > 0 && percent != "0.00" {
		return fmt.Sprintf("+%s %%", percent)
	}
	return percent + " %"
}
