package input

import (
	"errors"
	"io"
	"slices"
	"strings"
)

var (
	// ErrNoHeader is wrapped by the error of NewTable if no line near the top names the columns.
	ErrNoHeader = errors.New("no header")
	// ErrWideRow is wrapped by the error for a row that has a value behind the last column.
	ErrWideRow = errors.New("more cells than the header has names")
)

// Separators are the characters that may stand between the cells of a Table.
const Separators = ",;\t|"

const (
	maxTitles = 100      // lines above the header, not counting empty ones
	maxTitle  = 64 << 10 // bytes of such a line
)

// Table reads CSV whose cells are separated by commas, semicolons, tabs or |. Quotes are ordinary characters
// in a row where no cell begins with one: psql -A and sqlite3 print JSON that way.
type Table struct {
	// Names are the names of the columns: trimmed, in lower case, and with _ for blanks. A name may occur
	// twice. Any but the last may be empty.
	Names []string
	// HeaderLine is the number of the line that has the names. The first line is 1.
	HeaderLine int
	// HeaderText is that line as it is written.
	HeaderText string
	// Separator is the character between the cells.
	Separator rune
	// Titles are the lines above the header, except for empty rows and Excel's line sep=;.
	Titles []Title

	rows *rowReader
}

// Title is a line above the header of a Table. It may be data that the caller must not ignore.
type Title struct {
	Line int
	Text string
}

// Row is a row of a Table.
type Row struct {
	// Line is the number of the line in which the row begins.
	Line int
	// Text is the row as it is written.
	Text string
	// Cells has one cell for each name, not trimmed. The next call of Read overwrites the slice.
	Cells []string
	// Width is the number of cells in the file, before empty ones were added or dropped at the end.
	Width int
}

// NewTable reads a text from global.Text up to its header, the first line whose names isHeader accepts.
// isHeader gets each line once for each separator. maxRow bounds a row, in bytes.
func NewTable(text io.Reader, isHeader func(names []string) bool, maxRow int) (*Table, error) {
	t := &Table{rows: newRowReader(text, maxRow)}
	for len(t.Titles) <= maxTitles {
		line, err := t.rows.readFilledLine()
		if errors.Is(err, io.EOF) {
			return nil, refuse("it has %w", ErrNoHeader)
		}
		if err != nil {
			return nil, err
		}
		if len(line) > maxTitle {
			break
		}
		t.tryHeader(line, isHeader)
		if t.Names != nil {
			return t, nil
		}
		if t.rows.line > 1 || !isSeparatorHint(line) {
			t.Titles = append(t.Titles, Title{Line: t.rows.line, Text: line})
		}
	}
	return nil, refuse("it has %w up to line %d", ErrNoHeader, t.rows.line)
}

// tryHeader makes a line the header if isHeader accepts it. The separator that gives the most names wins.
func (t *Table) tryHeader(line string, isHeader func(names []string) bool) {
	for _, separator := range Separators {
		cells, err := t.rows.split(line, separator)
		names := columnNames(cells)
		if err == nil && len(names) > len(t.Names) && isHeader(names) {
			t.Names = names
			t.Separator = separator
			t.HeaderLine = t.rows.line
			t.HeaderText = line
		}
	}
}

func isSeparatorHint(line string) bool {
	return strings.EqualFold(strings.Trim(line, Separators+`" `), "sep=")
}

func columnNames(cells []string) []string {
	var names []string
	for _, cell := range trimEmptyCells(cells) {
		words := strings.Fields(strings.ToLower(Trim(cell)))
		names = append(names, strings.Join(words, "_"))
	}
	return names
}

// trimEmptyCells drops the empty cells at the end of a row.
func trimEmptyCells(cells []string) []string {
	for len(cells) > 0 && Trim(cells[len(cells)-1]) == "" {
		cells = cells[:len(cells)-1]
	}
	return cells
}

// Read returns the next row that is not empty, or io.EOF. Other errors name the line. With ErrWideRow the row
// is returned too, and reading may go on.
func (t *Table) Read() (Row, error) {
	row, err := t.rows.readRow(t.Separator)
	if err != nil {
		return Row{}, err
	}
	if len(trimEmptyCells(row.Cells)) > len(t.Names) {
		err = refuse("line %d: %w: put quotes around a value with %q in it", row.Line, ErrWideRow, t.Separator)
	}
	for len(row.Cells) < len(t.Names) {
		row.Cells = append(row.Cells, "")
	}
	row.Cells = row.Cells[:len(t.Names)]
	return row, err
}

// RepeatsHeader reports whether a row is the header again, as in files that were joined.
func (t *Table) RepeatsHeader(row Row) bool { return slices.Equal(columnNames(row.Cells), t.Names) }
