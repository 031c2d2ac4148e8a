package cli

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

// FormatFlags selects the output format of a list. The default is a table.
type FormatFlags struct {
	JSON bool
	CSV  bool
}

// Register adds --json and --csv to a command.
func (f *FormatFlags) Register(c *cobra.Command) {
	c.Flags().BoolVar(&f.JSON, "json", false, "print one JSON object per line")
	c.Flags().BoolVar(&f.CSV, "csv", false, "print CSV with a header row")
	c.MarkFlagsMutuallyExclusive("json", "csv")
}

// ListWriter writes a list page by page, as JSON lines, CSV or a table.
type ListWriter[T any] struct {
	Out    io.Writer
	Format FormatFlags

	Header []string          // CSV header
	Record func(*T) []string // converts an item to a CSV record

	Columns []Column          // table layout
	Cells   func(*T) []string // converts an item to a table row

	started bool
	text    bytes.Buffer // reused for each page
}

// Write writes one page with a single call to Out. The first page includes the header, even if it is empty.
func (w *ListWriter[T]) Write(page []T) error {
	text := &w.text
	text.Reset()
	switch {
	case w.Format.JSON:
		for i := range page {
			if err := json.NewEncoder(text).Encode(&page[i]); err != nil {
				return fmt.Errorf("encode result: %w", err)
			}
		}
	case w.Format.CSV:
		_ = csv.NewWriter(text).WriteAll(w.lines(w.Header, page, w.Record)) // writing to a buffer can't fail
	default:
		var titles []string
		for _, c := range w.Columns {
			if c.Title != "" {
				titles = append(titles, c.Title)
			}
		}
		text.WriteString(Table(w.lines(titles, page, w.Cells), w.Columns...))
	}
	w.started = true
	if _, err := text.WriteTo(w.Out); err != nil {
		return fmt.Errorf("write result: %w", err)
	}
	return nil
}

// lines converts a page to rows of cells, prepending the header on the first page.
func (w *ListWriter[T]) lines(header []string, page []T, convert func(*T) []string) [][]string {
	var lines [][]string
	if !w.started {
		lines = append(lines, header)
	}
	for i := range page {
		lines = append(lines, convert(&page[i]))
	}
	return lines
}

// Column describes a column of a table. The zero value is left-aligned and as wide as its widest cell.
type Column struct {
	Title string // may be empty for trailing columns only
	Right bool   // right-aligned
	Width int    // fixed width, which keeps later pages aligned; longer cells overflow
}

// Table formats rows of cells as aligned columns, separated by two spaces. Rows may differ in length. Columns
// beyond those given use the zero Column.
func Table(lines [][]string, columns ...Column) string {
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
			var c Column
			if i < len(columns) {
				c = columns[i]
			}
			if i > 0 {
				text.WriteString("  ")
			}
			width := cmp.Or(c.Width, widest[i])
			switch {
			case c.Right:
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
