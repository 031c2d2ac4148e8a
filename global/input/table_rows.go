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
