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
)

// Table reads CSV separated by commas, semicolons, tabs or pipes. In a row where no cell starts with a quote,
// quotes are ordinary characters, because that is how psql -A and sqlite3 print JSON.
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

	rows *rowReader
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

// NewTable reads text, which should come from global.Text, up to and including the header. The header is the
// first line whose column names isHeader accepts; each line is tried with every separator. maxRow is the
// maximum size of a row in bytes.
func NewTable(text io.Reader, isHeader func(names []string) bool, maxRow int) (*Table, error) {
	t := &Table{rows: newRowReader(text, maxRow)}
	for len(t.Titles) <= maxTitles {
		line, err := t.rows.readNonEmptyLine()
		if errors.Is(err, io.EOF) {
			return nil, malformedf("%w found", ErrNoHeader)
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
	return nil, malformedf("%w in the first %d lines", ErrNoHeader, t.rows.line)
}

// tryHeader uses line as the header if isHeader accepts it, choosing the separator that yields the most
// columns.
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

// Read returns the next non-empty row, or io.EOF. Other errors include the line number. If the error wraps
// ErrWideRow, the row is returned as well and the caller may continue reading.
func (t *Table) Read() (Row, error) {
	row, err := t.rows.readRow(t.Separator)
	if err != nil {
		return Row{}, err
	}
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

const (
	maxCells = 100_000  // per row; a cell uses far more memory than its separator does
	maxGap   = 16 << 20 // bytes of consecutive empty rows; a spreadsheet may export a million of them
)

// rowReader splits text into rows and passes only those with quoted cells to a csv.Reader. A csv.Reader alone
// has no size limits, and with LazyQuotes one stray quote silently swallows the following rows.
type rowReader struct {
	text   *bufio.Reader
	maxRow int
	line   int      // number of the last line read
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

// readRow returns the next non-empty row, without padding or truncating its cells.
func (r *rowReader) readRow(separator rune) (Row, error) {
	text, err := r.readNonEmptyLine()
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

// readNonEmptyLine skips empty rows, starts a new row with the next line, and returns that line.
func (r *rowReader) readNonEmptyLine() (string, error) {
	first := r.line + 1
	for gap := 0; gap <= maxGap; gap += len(r.raw) {
		r.raw = r.raw[:0]
		err := r.appendLine()
		if errors.Is(err, bufio.ErrTooLong) {
			return "", malformedf("line %d: longer than %s: put each row on its own line", r.line, formatSize(r.maxRow))
		}
		if err != nil {
			return "", err
		}
		if !isEmptyRow(r.raw) {
			return strings.TrimSuffix(string(r.raw), "\n"), nil
		}
	}
	return "", malformedf("line %d: more than %s of empty rows: remove them", first, formatSize(maxGap))
}

// readToClosingQuote appends the remaining lines of a row that has a newline inside a quoted cell.
func (r *rowReader) readToClosingQuote() error {
	first := r.line
	for {
		start := len(r.raw)
		err := r.appendLine()
		switch {
		case errors.Is(err, io.EOF):
			return malformedf("line %d: unclosed quote: the file may be truncated", first)
		case errors.Is(err, bufio.ErrTooLong):
			return malformedf("line %d: no closing quote within %s", first, formatSize(r.maxRow))
		case err != nil || hasOddQuotes(r.raw[start:]):
			return err
		}
	}
}

// appendLine appends the next line to the row. It avoids bufio.Scanner, which would return a line truncated
// by a read error as if it were complete.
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
		return nil, malformedf("more than %d cells: put each row on its own line", maxCells)
	}
	if !hasQuotedCell(row, separator) {
		r.cells = slices.AppendSeq(r.cells[:0], strings.SplitSeq(row, string(separator)))
		return r.cells, nil
	}
	r.csv.Comma = separator
	cells, err := r.unquote(row, false)
	if err != nil { // allow spaces after separators, as in "a", "b"
		cells, err = r.unquote(strings.TrimRight(row, " \n"), separator != '\t')
	}
	if err != nil {
		return nil, malformedf(`misplaced quote: quote the whole cell, and write "" for a quote inside it`)
	}
	return cells, nil
}

func (r *rowReader) unquote(row string, skipSpaces bool) ([]string, error) {
	r.csvInput.Reset(strings.NewReader(row))
	r.csv.TrimLeadingSpace = skipSpaces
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

// isEmptyRow reports whether a line has only empty cells. A quote that another CSV parser might consider
// unclosed counts as content, because it would hide the next row from that parser.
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

// isContent reports whether c makes a row non-empty. Ctrl-Z does not, because DOS ends files with it.
func isContent(c rune) bool { return !isInvisible(c) && !strings.ContainsRune(Separators+"\"\x1a", c) }

func formatSize(size int) string {
	if size >= 1<<20 {
		return fmt.Sprintf("%d MiB", size>>20)
	}
	return fmt.Sprintf("%d KiB", size>>10)
}
