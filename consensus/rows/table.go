package rows

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
)

var errNoHeader = errors.New("the first line is neither JSON nor a table header with sign_data; " +
	"export all columns with a header (psql --csv, sqlite3 -csv -header or duckdb -csv)")

// tableReader converts the rows of a table to records.
type tableReader struct {
	*input.Table

	width     int   // number of header cells, including trailing empty ones
	headerErr error // header error, reported for every row
}

// readTable reads a table, starting at the current line.
func readTable(lines *input.Lines, out *parser) error {
	t, err := openTable(lines)
	if err != nil {
		return err
	}
	if err := t.checkTitles(out); err != nil {
		return err
	}
	marks := &markFinder{separator: t.Separator, out: out}
	err = t.readRows(marks)
	return cmp.Or(marks.flush(), err)
}

func openTable(lines *input.Lines) (*tableReader, error) {
	table, err := input.NewTable(lines, isHeader)
	switch {
	case errors.Is(err, input.ErrNoHeader):
		return nil, errNoHeader
	case err != nil:
		return nil, err
	case !slices.Contains(table.Names, "sign_data"):
		return nil, fmt.Errorf("line %d: column sign_data is missing; export all columns", table.HeaderLine)
	}
	header := table.HeaderText
	separator := string(table.Separator)
	if err := checkQuotes(header, separator); err != nil {
		return nil, fmt.Errorf("line %d: %w", table.HeaderLine, err)
	}
	end := header[len(strings.TrimRight(header, separator+`" `)):]
	width := len(table.Names) + strings.Count(end, separator)
	headerErr := cmp.Or(checkNames(table.Names), checkHeader(header, table.Separator))
	return &tableReader{Table: table, width: width, headerErr: headerErr}, nil
}

// isHeader requires only two known columns, so that a later error can name the missing ones.
func isHeader(names []string) bool {
	missing := func(name string) bool { return !slices.Contains(names, name) }
	known := slices.DeleteFunc(slices.Clone(requiredColumns), missing)
	return len(known) >= 2
}

func (t *tableReader) readRows(marks *markFinder) error {
	for {
		row, err := t.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, input.ErrWideRow) {
			return err // already includes the line number
		}
		if err == nil && t.RepeatsHeader(row) {
			continue
		}
		textErr := cmp.Or(checkQuotes(row.Text, string(t.Separator)), checkDirection(row.Text))
		fault := cmp.Or(t.headerErr, t.checkCells(row), err, textErr)
		entry := Entry{Line: row.Line, Fault: fault, record: t.record(row)}
		if err := marks.add(entry, len(row.Text)); err != nil {
			return err
		}
	}
}

func (t *tableReader) record(row input.Row) record {
	cells := row.Cells[:min(row.Width, len(row.Cells))]
	values := make(map[string]string, len(cells))
	for i, cell := range cells {
		values[t.Names[i]] = input.Trim(cell)
	}
	return record{value: func(column string) string { return values[column] }}
}

// checkTitles emits an error entry for each line above the header that could be data.
func (t *tableReader) checkTitles(out *parser) error {
	for _, title := range t.Titles {
		if t.isPlainTitle(title.Text) && !isSeparatorHint(title) {
			continue
		}
		fault := errors.New("this line above the header looks like unsigned data; remove it")
		if err := out.add(0, func() Entry { return Entry{Line: title.Line, Fault: fault} }); err != nil {
			return err
		}
	}
	return nil
}

// isPlainTitle reports whether a line contains only words, dates and times. It rejects column names, because
// other tools would treat that line as the header.
func (t *tableReader) isPlainTitle(line string) bool {
	for _, separator := range input.Separators {
		if hasRequiredColumn(line, separator) {
			return false
		}
	}
	words := strings.Fields(strings.ReplaceAll(line, string(t.Separator), " "))
	quotesAreClosed := strings.Count(line, `"`)%2 == 0 && checkQuotes(line, string(t.Separator)) == nil
	return quotesAreClosed && !slices.ContainsFunc(words, mayBePrice)
}

// isSeparatorHint detects a first line such as "sep=:", which makes Excel split every row at that character.
func isSeparatorHint(title input.Title) bool {
	return title.Line == 1 && strings.HasPrefix(strings.ToLower(strings.TrimLeft(title.Text, `" `)), "sep=")
}

// checkHeader rejects a header that would yield a required column if split on a different separator.
func checkHeader(line string, own rune) error {
	for _, separator := range input.Separators {
		if separator != own && hasRequiredColumn(line, separator) {
			return fmt.Errorf("the header also has %q between column names; use a single separator", separator)
		}
	}
	return checkDirection(line)
}

func hasRequiredColumn(line string, separator rune) bool {
	for cell := range strings.SplitSeq(line, string(separator)) {
		name := strings.Join(strings.Fields(input.Trim(cell)), "_")
		if slices.Contains(requiredColumns, apparentName(name)) {
			return true
		}
	}
	return false
}

// checkDirection rejects the invisible right-to-left override, which makes a spreadsheet display 1.29 as
// 92.1.
func checkDirection(text string) error {
	if strings.Contains(text, "\u202e") {
		return errors.New("contains U+202E, which makes text display backward; remove it")
	}
	return nil
}

func mayBePrice(word string) bool {
	word = strings.Trim(word, `"(),.:`)
	if _, err := input.Decimal(word); err == nil {
		return true
	}
	_, dayErr := input.Time(word)
	_, clockErr := input.Time("2000-01-01 " + word)
	isTime := dayErr == nil || errors.Is(dayErr, input.ErrAmbiguous) || clockErr == nil
	return strings.ContainsAny(word, digits) && !isTime
}

func (t *tableReader) checkCells(row input.Row) error {
	// pandas shifts all columns if a row has one cell too many, even an empty one.
	if row.Width < len(t.Names) || row.Width > t.width {
		return fmt.Errorf("expected %d cells as in the header, got %d", t.width, row.Width)
	}
	if t.Separator == ',' || t.Separator == ';' {
		return nil
	}
	// Many parsers of tab- and pipe-separated files don't support quoting.
	for i, cell := range row.Cells {
		if strings.ContainsAny(cell, string(t.Separator)+"\n") {
			return fmt.Errorf("column %.40q contains %q or a line break; export comma-separated CSV instead",
				t.Names[i], t.Separator)
		}
	}
	return nil
}

// checkQuotes rejects input such as a, "b,c". Most parsers ignore a quote that follows a space, and so see
// three cells.
func checkQuotes(text, separator string) error {
	quoted := false
	ignored := false // whether other parsers would ignore the current cell's quotes
	for part := range strings.SplitSeq(text, `"`) {
		if quoted && ignored && strings.ContainsAny(part, separator+"\n") {
			return errors.New("ambiguous quote in the middle of a cell; " +
				"remove the spaces after the separators")
		}
		if !quoted && part != "" {
			ignored = !strings.HasSuffix(part, separator) && !strings.HasSuffix(part, "\n")
		}
		quoted = !quoted
	}
	return nil
}
