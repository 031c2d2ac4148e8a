package main

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// This file writes lists as JSON lines, as CSV, or as a table for people. Each call makes one write.

// formatFlags choose the form of a list. Without them it is a table.
type formatFlags struct {
	json bool
	csv  bool
}

func (f *formatFlags) register(c *cobra.Command) {
	c.Flags().BoolVar(&f.json, "json", false, "one JSON object a line")
	c.Flags().BoolVar(&f.csv, "csv", false, "CSV with a header")
	c.MarkFlagsMutuallyExclusive("json", "csv")
}

func writeJSONLines[T any](out io.Writer, list []T) error {
	var text bytes.Buffer
	for i := range list {
		if err := json.NewEncoder(&text).Encode(&list[i]); err != nil {
			return fmt.Errorf("encode result: %w", err)
		}
	}
	return writeResult(out, &text)
}

func writeCSV(out io.Writer, records [][]string) error {
	var text bytes.Buffer
	_ = csv.NewWriter(&text).WriteAll(records) // writing to a buffer can't fail
	return writeResult(out, &text)
}

// writeTable aligns the first columns, which are words, to the left, and the others to the right.
func writeTable(out io.Writer, records [][]string, wordColumns int) error {
	widths := map[int]int{}
	for _, record := range records {
		for column, cell := range record {
			widths[column] = max(widths[column], len(cell))
		}
	}
	var text bytes.Buffer
	for _, record := range records {
		cells := make([]string, len(record))
		for column, cell := range record {
			width := widths[column]
			if column < wordColumns {
				width = -width
			}
			cells[column] = fmt.Sprintf("%*s", width, cell)
		}
		fmt.Fprintln(&text, strings.TrimRight(strings.Join(cells, "  "), " "))
	}
	return writeResult(out, &text)
}

func writeResult(out io.Writer, text *bytes.Buffer) error {
	if _, err := text.WriteTo(out); err != nil {
		return fmt.Errorf("write result: %w", err)
	}
	return nil
}
