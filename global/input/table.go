package input

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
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

const (
	maxCells = 100_000  // of a row; each takes far more memory than its separator
	maxGap   = 16 << 20 // bytes of consecutive empty rows: a spreadsheet may save a million of them
)

// rowReader cuts a text into rows, and gives those with quoted cells to a csv.Reader. On its own, a
// csv.Reader has no bounds, and with LazyQuotes one stray quote swallows the following rows without an error.
type rowReader struct {
	text   *bufio.Reader
	maxRow int
	line   int      // the number of the last line that was read
	raw    []byte   // the lines of the current row
	cells  []string // reused for each row

	csvInput *bufio.Reader // one row at a time
	csv      *csv.Reader
}

func newRowReader(text io.Reader, maxRow int) *rowReader {
	r := &rowReader{text: bufio.NewReader(text), maxRow: maxRow, csvInput: bufio.NewReader(nil)}
	r.csv = csv.NewReader(r.csvInput)
	r.csv.FieldsPerRecord = -1
	r.csv.ReuseRecord = true
	return r
}

// readRow returns the next row that is not empty, with the cells that it has in the file.
func (r *rowReader) readRow(separator rune) (Row, error) {
	text, err := r.readFilledLine()
	if err != nil {
		return Row{}, err
	}
	first := r.line
	if hasOddQuotes(r.raw) && hasQuotedCell(text, separator) {
		if err := r.readToClosingQuote(); err != nil {
			return Row{}, err
		}
		text = string(r.raw)
	}
	cells, err := r.split(text, separator)
	if err != nil {
		return Row{}, fmt.Errorf("line %d: %w", first, err)
	}
	return Row{Line: first, Text: text, Cells: cells, Width: len(cells)}, nil
}

// readFilledLine begins a row with the next line that is not an empty row. It returns that line.
func (r *rowReader) readFilledLine() (string, error) {
	first := r.line + 1
	for gap := 0; gap <= maxGap; gap += len(r.raw) {
		r.raw = r.raw[:0]
		err := r.appendLine()
		if errors.Is(err, bufio.ErrTooLong) {
			return "", refuse("line %d: it has more than %s: write a row a line", r.line, formatSize(r.maxRow))
		}
		if err != nil {
			return "", err
		}
		if !isEmptyRow(r.raw) {
			return strings.TrimSuffix(string(r.raw), "\n"), nil
		}
	}
	return "", refuse("line %d: more than %s of empty rows begin here: remove them", first, formatSize(maxGap))
}

// readToClosingQuote adds the other lines of a row that has a line end in a quoted cell.
func (r *rowReader) readToClosingQuote() error {
	first := r.line
	for {
		start := len(r.raw)
		err := r.appendLine()
		switch {
		case errors.Is(err, io.EOF):
			return refuse("line %d: a quote is not closed: is the file cut off?", first)
		case errors.Is(err, bufio.ErrTooLong):
			return refuse("line %d: a quote is not closed within %s", first, formatSize(r.maxRow))
		case err != nil || hasOddQuotes(r.raw[start:]):
			return err
		}
	}
}

// appendLine adds a line to the row. A bufio.Scanner would pass on a line that an error cut off.
func (r *rowReader) appendLine() error {
	r.line++
	start := len(r.raw)
	for {
		part, err := r.text.ReadSlice('\n')
		if len(r.raw)+len(part) > r.maxRow {
			return bufio.ErrTooLong
		}
		r.raw = append(r.raw, part...)
		switch {
		case err == nil, errors.Is(err, io.EOF) && len(r.raw) > start:
			return nil
		case errors.Is(err, io.EOF):
			return io.EOF
		case !errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("read line %d: %w", r.line, err)
		}
	}
}

// split returns the cells of a row.
func (r *rowReader) split(row string, separator rune) ([]string, error) {
	if strings.Count(row, string(separator)) >= maxCells {
		return nil, refuse("it has more than %d cells: write a row a line", maxCells)
	}
	if !hasQuotedCell(row, separator) {
		r.cells = slices.AppendSeq(r.cells[:0], strings.SplitSeq(row, string(separator)))
		return r.cells, nil
	}
	r.csv.Comma = separator
	cells, err := r.unquote(row, false)
	if err != nil { // people type "a", "b"
		cells, err = r.unquote(strings.TrimRight(row, " \n"), separator != '\t')
	}
	if err != nil {
		return nil, refuse(`a quote is out of place: put quotes around the whole cell, and write "" inside it`)
	}
	return cells, nil
}

func (r *rowReader) unquote(row string, skipBlanks bool) ([]string, error) {
	r.csvInput.Reset(strings.NewReader(row))
	r.csv.TrimLeadingSpace = skipBlanks
	return r.csv.Read()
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

func hasOddQuotes(text []byte) bool { return bytes.Count(text, []byte{'"'})%2 == 1 }

// isEmptyRow reports whether a line has only empty cells. A quote that other readers may take for open would
// hide the next row from them, so it counts as content.
func isEmptyRow(line []byte) bool {
	if bytes.ContainsFunc(line, isContent) || hasOddQuotes(line) {
		return false
	}
	quoted := false
	for part := range bytes.SplitSeq(line, []byte{'"'}) {
		if quoted && bytes.ContainsAny(part, Separators) {
			return false
		}
		quoted = !quoted
	}
	return true
}

// isContent reports whether a character can't be part of an empty row. DOS ends a file with Ctrl-Z.
func isContent(c rune) bool { return !isInvisible(c) && !strings.ContainsRune(Separators+"\"\x1a", c) }

func formatSize(size int) string {
	if size >= 1<<20 {
		return fmt.Sprintf("%d MiB", size>>20)
	}
	return fmt.Sprintf("%d KiB", size>>10)
}
