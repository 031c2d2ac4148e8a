package main

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
)

const tableLine = "%-20s  %-12s  %20v  %4v  %6v  %s\n"

// rowWriter writes rows as JSON lines, as CSV, or as a table for people.
type rowWriter struct {
	out   io.Writer
	json  bool
	csv   bool
	begun bool // the header is written
}

// write writes rows, and the header before the first ones.
func (w *rowWriter) write(rows []consensus.Row) error {
	var text bytes.Buffer
	if !w.begun {
		text.WriteString(w.header())
		w.begun = true
	}
	for i := range rows {
		if err := w.encode(&text, &rows[i]); err != nil {
			return fmt.Errorf("encode price: %w", err)
		}
	}
	if _, err := w.out.Write(text.Bytes()); err != nil {
		return fmt.Errorf("write prices: %w", err)
	}
	return nil
}

func (w *rowWriter) header() string {
	switch {
	case w.json:
		return ""
	case w.csv:
		return strings.Join(store.RowHeader(), ",") + "\n"
	default:
		return fmt.Sprintf(tableLine, "round", "pair", "price", "seen", "signed", "id")
	}
}

func (w *rowWriter) encode(text *bytes.Buffer, r *consensus.Row) error {
	switch {
	case w.json:
		return json.NewEncoder(text).Encode(r)
	case w.csv:
		return csv.NewWriter(text).WriteAll([][]string{store.RowRecord(r)})
	default:
		round := input.FormatTime(r.RoundTime.Time)
		fmt.Fprintf(text, tableLine, round, r.Pair, r.Price, r.Observers, len(r.SignData), r.ID.Short())
		return nil
	}
}
