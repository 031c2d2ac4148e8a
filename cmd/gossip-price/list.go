package main

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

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

// listWriter writes a list page by page: as JSON lines, as CSV, or as a table.
type listWriter[T any] struct {
	out    io.Writer
	format formatFlags

	header []string          // of the CSV
	record func(*T) []string // returns a line of the CSV

	columns []column          // of the table
	cells   func(*T) []string // returns a line of the table

	started bool
}

// write writes one page in a single write. The first page has the header, even if the page is empty.
func (w *listWriter[T]) write(page []T) error {
	var text bytes.Buffer
	switch {
	case w.format.json:
		for i := range page {
			if err := json.NewEncoder(&text).Encode(&page[i]); err != nil {
				return fmt.Errorf("encode result: %w", err)
			}
		}
	case w.format.csv:
		_ = csv.NewWriter(&text).WriteAll(w.lines(w.header, page, w.record)) // writing to a buffer can't fail
	default:
		var titles []string
		for _, c := range w.columns {
			if c.title != "" {
				titles = append(titles, c.title)
			}
		}
		text.WriteString(table(w.lines(titles, page, w.cells), w.columns...))
	}
	w.started = true
	if _, err := text.WriteTo(w.out); err != nil {
		return fmt.Errorf("write result: %w", err)
	}
	return nil
}

// lines converts the items of a page, and puts the header before those of the first page.
func (w *listWriter[T]) lines(header []string, page []T, convert func(*T) []string) [][]string {
	var lines [][]string
	if !w.started {
		lines = append(lines, header)
	}
	for i := range page {
		lines = append(lines, convert(&page[i]))
	}
	return lines
}

// column describes a column of a table. The zero value is left-aligned and as wide as its widest cell.
type column struct {
	title string // only the last columns may have none
	right bool   // right-aligned
	width int    // a fixed width, which keeps later pages aligned; a longer cell overflows
}

// table aligns lines of cells, with two spaces between columns. Lines may differ in length, and columns
// that aren't described have the zero value.
func table(lines [][]string, columns ...column) string {
	var widest []int
	for _, cells := range lines {
		for i, cell := range cells {
			if i == len(widest) {
				widest = append(widest, 0)
			}
			widest[i] = max(widest[i], utf8.RuneCountInString(cell))
		}
	}
	var text strings.Builder
	for _, cells := range lines {
		for i, cell := range cells {
			var c column
			if i < len(columns) {
				c = columns[i]
			}
			if i > 0 {
				text.WriteString("  ")
			}
			width := cmp.Or(c.width, widest[i])
			switch {
			case c.right:
				fmt.Fprintf(&text, "%*s", width, cell)
			case i < len(cells)-1:
				fmt.Fprintf(&text, "%-*s", width, cell)
			default:
				text.WriteString(cell)
			}
		}
		text.WriteByte('\n')
	}
	return text.String()
}
