package main

import (
	"bytes"
	"fmt"
	"io"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
)

const tableLine = "%-20s  %-12s  %20v  %4v  %6v  %s\n"

// rowWriter writes rows as JSON lines, as CSV, or as a table for people.
type rowWriter struct {
	formatFlags
	out   io.Writer
	begun bool // the header is written
}

// write writes rows, and the header before the first ones.
func (w *rowWriter) write(rows []consensus.Row) error {
	withHeader := !w.begun
	w.begun = true
	switch {
	case w.json:
		return writeJSONLines(w.out, rows)
	case w.csv:
		return writeCSV(w.out, rowRecords(rows, withHeader))
	}
	return writeResult(w.out, rowTable(rows, withHeader))
}

func rowRecords(rows []consensus.Row, withHeader bool) [][]string {
	var records [][]string
	if withHeader {
		records = append(records, store.RowHeader())
	}
	for i := range rows {
		records = append(records, store.RowRecord(&rows[i]))
	}
	return records
}

// rowTable has columns of a fixed width, so that rows which follow later fit below.
func rowTable(rows []consensus.Row, withHeader bool) *bytes.Buffer {
	var text bytes.Buffer
	if withHeader {
		fmt.Fprintf(&text, tableLine, "round", "pair", "price", "seen", "signed", "id")
	}
	for i := range rows {
		r := &rows[i]
		round := input.FormatTime(r.RoundTime.Time)
		fmt.Fprintf(&text, tableLine, round, r.Pair, r.Price, r.Observers, len(r.SignData), r.ID.Short())
	}
	return &text
}
