package input

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

var (
	// ErrNoHeader is wrapped by NewTable's error if there is no header line near the top of the input.
	ErrNoHeader = errors.New("no header")
	// ErrWideRow is wrapped by the error for a row that has a value beyond the last column.
	ErrWideRow = errors.New("more cells than the header has columns")
)

// Separators lists the cell separators that a Table recognizes.
const Separators = ",;\t|"

const (
	maxTitles = 100      // non-empty lines allowed above the header
	maxTitle  = 64 << 10 // bytes per such line
	maxCells  = 100_000  // per row; a cell uses far more memory than its separator does
	maxGap    = 16 << 20 // bytes of consecutive empty rows; a spreadsheet may export a million of them
)

// Table reads CSV separated by commas, semicolons, tabs or pipes. In a row where no cell starts with a quote,
// quotes are ordinary characters, because that is how psql -A and sqlite3 print JSON.
//
// It passes one row at a time to a csv.Reader. A csv.Reader alone has no size limits, and with LazyQuotes one stray
// quote silently swallows the following rows.
type Table struct {
	// Names are the column names, trimmed and lowercased, with spaces replaced by underscores. Names may
	// repeat, and any but the last may be empty.
	Names []string
	// HeaderLine is the line number of the header, starting at 1.
	HeaderLine int
	// HeaderText is the header line verbatim.
	HeaderText string
	// Separator is the detected cell separator.
	Separator rune
	// Titles are the lines above the header, excluding empty rows and Excel's "sep=;" line.
	Titles []Title

	lines    *Lines
	cells    []string      // reused for each row
	csvInput *bufio.Reader // the row that csv reads
	csv      *csv.Reader
}

// Title is a line above the header of a Table. It may contain data that the caller must not ignore.
type Title struct {
	Line int
	Text string
}

// Row is a row of a Table.
type Row struct {
	// Line is the number of the line on which the row starts.
	Line int
	// Text is the row verbatim.
	Text string
	// Cells has one untrimmed cell per column. The next call to Read overwrites the slice.
	Cells []string
	// Width is the number of cells in the input, before the row was padded or truncated to match the header.
	Width int
}

// NewTable reads from the current line up to and including the header. The header is the first line whose column
// names isHeader accepts; each line is tried with every separator. A row has the same size limit as a line.
func NewTable(lines *Lines, isHeader func(names []string) bool) (*Table, error) {
	t := &Table{lines: lines, csvInput: bufio.NewReader(nil)}
	t.csv = csv.NewReader(t.csvInput)
	t.csv.FieldsPerRecord = -1
	t.csv.ReuseRecord = true

	err := t.skipEmptyRows()
	for ; err == nil; err = t.nextRow() {
		if len(lines.Text) > maxTitle || len(t.Titles) > maxTitles {
			return nil, malformedf("%w in the first %d lines", ErrNoHeader, lines.Number)
		}
		t.tryHeader(lines.Text, isHeader)
		if t.Names != nil {
			return t, nil
		}
		if lines.Number > 1 || !isSeparatorHint(lines.Text) {
			t.Titles = append(t.Titles, Title{Line: lines.Number, Text: lines.Text})
		}
	}
	if errors.Is(err, io.EOF) {
		return nil, malformedf("%w found", ErrNoHeader)
	}
	return nil, err
}

// tryHeader uses line as the header if isHeader accepts it, choosing the separator that yields the most
// columns.
func (t *Table) tryHeader(line string, isHeader func(names []string) bool) {
	for _, separator := range Separators {
		cells, err := t.split(line, separator)
		names := columnNames(cells)
		if err == nil && len(names) > len(t.Names) && isHeader(names) {
			t.Names = names
			t.Separator = separator
			t.HeaderLine = t.lines.Number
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

// Read returns the next non-empty row, or io.EOF. Other errors include the line number. If the error wraps
// ErrWideRow, the row is returned as well and the caller may continue reading.
func (t *Table) Read() (Row, error) {
	err := t.nextRow()
	row := Row{Line: t.lines.Number, Text: t.lines.Text}
	if err == nil && hasOddQuotes(row.Text) && hasQuotedCell(row.Text, t.Separator) {
		row.Text, err = t.readToClosingQuote()
	}
	if err != nil {
		return Row{}, err
	}
	row.Cells, err = t.split(row.Text, t.Separator)
	if err != nil {
		return Row{}, fmt.Errorf("line %d: %w", row.Line, err)
	}
	row.Width = len(row.Cells)
	if len(trimEmptyCells(row.Cells)) > len(t.Names) {
		err = malformedf("line %d: %w: quote any value that contains %q", row.Line, ErrWideRow, t.Separator)
	}
	for len(row.Cells) < len(t.Names) {
		row.Cells = append(row.Cells, "")
	}
	row.Cells = row.Cells[:len(t.Names)]
	return row, err
}

// RepeatsHeader reports whether row is a copy of the header, as found in concatenated files.
func (t *Table) RepeatsHeader(row Row) bool { return slices.Equal(columnNames(row.Cells), t.Names) }

// nextRow advances to the first line of the next non-empty row.
func (t *Table) nextRow() error {
	if err := t.lines.Next(); err != nil {
		return err
	}
	return t.skipEmptyRows()
}

func (t *Table) skipEmptyRows() error {
	first, gap := t.lines.Number, 0
	for isEmptyRow(t.lines.Text) {
		gap += len(t.lines.Text) + len("\n")
		if gap > maxGap {
			return malformedf("line %d: more than %s of empty rows: remove them", max(first, 1), formatSize(maxGap))
		}
		if err := t.lines.Next(); err != nil {
			return err
		}
	}
	return nil
}

// readToClosingQuote completes a row that has a newline inside a quoted cell.
func (t *Table) readToClosingQuote() (string, error) {
	first, row := t.lines.Number, []byte(t.lines.Text)
	for {
		err := t.lines.Next()
		row = append(append(row, '\n'), t.lines.Text...)
		switch {
		case errors.Is(err, io.EOF):
			return "", malformedf("line %d: unclosed quote: the file may be truncated", first)
		case len(row) > t.lines.maxSize:
			return "", malformedf("line %d: no closing quote within %s", first, formatSize(t.lines.maxSize))
		case err != nil || hasOddQuotes(t.lines.Text):
			return string(row), err
		}
	}
}

// split returns the cells of a row.
func (t *Table) split(row string, separator rune) ([]string, error) {
	if strings.Count(row, string(separator)) >= maxCells {
		return nil, malformedf("more than %d cells: put each row on its own line", maxCells)
	}
	if !hasQuotedCell(row, separator) {
		t.cells = slices.AppendSeq(t.cells[:0], strings.SplitSeq(row, string(separator)))
		return t.cells, nil
	}
	t.csv.Comma = separator
	cells, err := t.unquote(row, false)
	if err != nil { // allow spaces after separators, as in "a", "b"
		cells, err = t.unquote(strings.TrimRight(row, " "), separator != '\t')
	}
	if err != nil {
		return nil, malformedf(`misplaced quote: quote the whole cell, and write "" for a quote inside it`)
	}
	return cells, nil
}

func (t *Table) unquote(row string, skipSpaces bool) ([]string, error) {
	t.csvInput.Reset(strings.NewReader(row))
	t.csv.TrimLeadingSpace = skipSpaces
	return t.csv.Read()
}

func hasQuotedCell(row string, separator rune) bool {
	if !strings.Contains(row, `"`) {
		return false
	}
	for cell := range strings.SplitSeq(row, string(separator)) {
		if strings.HasPrefix(strings.TrimLeft(cell, " "), `"`) {
			return true
		}
	}
	return false
}

func hasOddQuotes(text string) bool { return strings.Count(text, `"`)%2 == 1 }

var quotesWithinCell = regexp.MustCompile(`"[^"` + Separators + `]*"`)

// isEmptyRow reports whether a line has only empty cells. A quote that another CSV parser might consider
// unclosed counts as content, because it would hide the next row from that parser.
func isEmptyRow(line string) bool {
	return !strings.ContainsFunc(line, isContent) && !strings.Contains(quotesWithinCell.ReplaceAllString(line, ""), `"`)
}

func isContent(c rune) bool { return !isInvisible(c) && !strings.ContainsRune(Separators+`"`, c) }
