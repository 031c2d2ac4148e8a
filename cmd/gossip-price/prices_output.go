package main

import (
	"io"
	"strconv"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
)

// newPriceWriter returns a writer whose table has fixed widths, so that the rows of --follow line up.
func newPriceWriter(out io.Writer, format formatFlags) *listWriter[consensus.Row] {
	return &listWriter[consensus.Row]{
		out:    out,
		format: format,
		header: store.RowHeader(),
		record: store.RowRecord,
		columns: []column{
			{title: "round", width: 20},
			{title: "pair", width: 12},
			{title: "price", width: 20, right: true},
			{title: "seen", width: 4, right: true},
			{title: "signed", width: 6, right: true},
			{title: "id"},
		},
		cells: func(r *consensus.Row) []string {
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
