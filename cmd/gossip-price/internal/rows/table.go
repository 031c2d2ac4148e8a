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

var errNoHeader = errors.New("the first line is neither JSON nor the names of the columns, with sign_data: " +
	"export all columns with a header, as psql --csv, sqlite3 -csv -header and duckdb -csv do")

// tableReader makes records of the rows of a table.
type tableReader struct {
	*input.Table

	width     int   // cells of the header, with the empty ones at its end
	nameFault error // makes every row fail
}

// readTable reads from the current line on.
func readTable(lines *lineReader, handle func(*Entry) error) error {
	t, err := openTable(lines)
	if err != nil {
		return err
	}
	if err := t.checkTitles(handle); err != nil {
		return err
	}
	marks := &markFinder{separator: t.Separator, handle: handle}
	err = t.readRows(marks)
	return cmp.Or(marks.flush(), err)
}

func openTable(lines *lineReader) (*tableReader, error) {
	table, err := input.NewTable(&tableSource{lines: lines}, isHeader, maxText)
	switch {
	case errors.Is(err, input.ErrNoHeader):
		return nil, errNoHeader
	case err != nil:
		return nil, err
	case !slices.Contains(table.Names, "sign_data"):
		return nil, fmt.Errorf("line %d: the column sign_data is missing: export all columns", table.HeaderLine)
	}
	header := table.HeaderText
	separator := string(table.Separator)
	if err := checkQuotes(header, separator); err != nil {
		return nil, fmt.Errorf("line %d: %w", table.HeaderLine, err)
	}
	end := header[len(strings.TrimRight(header, separator+`" `)):]
	width := len(table.Names) + strings.Count(end, separator)
	nameFault := cmp.Or(checkNames(table.Names), checkHeader(header, table.Separator))
	return &tableReader{Table: table, width: width, nameFault: nameFault}, nil
}

// isHeader asks for two known names only, so that the message can name the missing ones.
func isHeader(names []string) bool {
	known := slices.DeleteFunc(slices.Clone(provenNames), func(name string) bool { return !slices.Contains(names, name) })
	return len(known) >= 2
}

func (t *tableReader) readRows(marks *markFinder) error {
	for {
		row, err := t.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, input.ErrWideRow) {
			return err // it names the line
		}
		if err == nil && (t.RepeatsHeader(row) || t.namesTypes(row)) {
			continue
		}
		textFault := cmp.Or(checkQuotes(row.Text, string(t.Separator)), checkDirection(row.Text))
		fault := cmp.Or(t.nameFault, t.checkCells(row), err, textFault)
		entry := Entry{Line: row.Line, Fault: fault, record: t.record(row)}
		if err := marks.add(entry, len(row.Text)); err != nil {
			return err
		}
	}
}

// namesTypes recognises the line that DuckDB's shell prints below the names.
func (t *tableReader) namesTypes(row input.Row) bool {
	if row.Line != t.HeaderLine+1 {
		return false
	}
	types := t.record(row).values
	return types["pair"] == "varchar" && slices.Contains([]string{"varchar", "double"}, types["price"])
}

func (t *tableReader) record(row input.Row) record {
	cells := row.Cells[:min(row.Width, len(row.Cells))]
	values := make(map[string]string, len(cells))
	for i, cell := range cells {
		values[t.Names[i]] = input.Trim(cell)
	}
	return record{values: values}
}
