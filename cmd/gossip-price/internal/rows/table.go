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

// tableSource gives an input.Table the lines of a lineReader from the current one on.
type tableSource struct {
	lines  *lineReader
	number int    // of the line that is being passed on
	rest   string // of that line
}

func (s *tableSource) Read(p []byte) (int, error) {
	if s.rest == "" {
		line, err := s.nextLine()
		if err != nil {
			return 0, err
		}
		s.rest = line + "\n"
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

func (s *tableSource) nextLine() (string, error) {
	s.number++
	if s.number < s.lines.number {
		return "", nil // the Table must count the lines that were skipped at the top
	}
	if s.number > s.lines.number {
		if err := s.lines.next(); err != nil {
			return "", err
		}
	}
	if strings.HasPrefix(s.lines.text, "│") { // a box of sqlite3 or DuckDB
		return strings.ReplaceAll(s.lines.text, "│", "|"), nil
	}
	return s.lines.text, nil
}

// checkTitles hands on a fault for each line above the header that may be data.
func (t *tableReader) checkTitles(handle func(*Entry) error) error {
	for _, title := range t.Titles {
		if t.isPlainTitle(title.Text) && !isOddSeparatorHint(title) {
			continue
		}
		fault := errors.New("this line above the header may be data, and nobody signed it: remove it")
		if err := handle(&Entry{Line: title.Line, Fault: fault}); err != nil {
			return err
		}
	}
	return nil
}

// isPlainTitle accepts words, days and times of day. A column's name would make the line a header for others.
func (t *tableReader) isPlainTitle(line string) bool {
	for _, separator := range input.Separators {
		if hasProvenName(line, separator) {
			return false
		}
	}
	words := strings.Fields(strings.ReplaceAll(line, string(t.Separator), " "))
	quotesAreClosed := strings.Count(line, `"`)%2 == 0 && checkQuotes(line, string(t.Separator)) == nil
	return quotesAreClosed && !slices.ContainsFunc(words, mayBePrice)
}

// isOddSeparatorHint recognises a first line such as sep=:, at whose character Excel cuts all rows.
func isOddSeparatorHint(title input.Title) bool {
	return title.Line == 1 && strings.HasPrefix(strings.ToLower(strings.TrimLeft(title.Text, `" `)), "sep=")
}

// checkHeader refuses a header in which a reader with another separator finds a price or a time.
func checkHeader(line string, own rune) error {
	for _, separator := range input.Separators {
		if separator != own && hasProvenName(line, separator) {
			return fmt.Errorf("the header also has %q between names: use one separator", separator)
		}
	}
	return checkDirection(line)
}

func hasProvenName(line string, separator rune) bool {
	for cell := range strings.SplitSeq(line, string(separator)) {
		name := strings.Join(strings.Fields(input.Trim(cell)), "_")
		if slices.Contains(provenNames, apparentName(name)) {
			return true
		}
	}
	return false
}

// checkDirection refuses the invisible character behind which a spreadsheet shows 1.29 as 92.1.
func checkDirection(text string) error {
	if strings.Contains(text, "\u202e") {
		return errors.New("the character U+202E makes programs show text backwards: remove it")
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
		return fmt.Errorf("the header has %d cells and this line %d: is it a note, cut off, or missing quotes?",
			t.width, row.Width)
	}
	if t.Separator == ',' || t.Separator == ';' {
		return nil
	}
	// Many readers of tabs and bars know no quotes.
	for i, cell := range row.Cells {
		if strings.ContainsAny(cell, string(t.Separator)+"\n") {
			return fmt.Errorf("the cell of %.40q has %q or a line end in it: export CSV with commas",
				t.Names[i], t.Separator)
		}
	}
	return nil
}

// checkQuotes refuses a, "b,c". Most readers ignore a quote behind a blank, and so find three cells.
func checkQuotes(text, separator string) error {
	quoted := false
	ignored := false // the quotes of the current cell
	for part := range strings.SplitSeq(text, `"`) {
		if quoted && ignored && strings.ContainsAny(part, separator+"\n") {
			return errors.New("programs disagree about a quote that does not begin its cell: " +
				"remove the blanks behind the separators")
		}
		if !quoted && part != "" {
			ignored = !strings.HasSuffix(part, separator) && !strings.HasSuffix(part, "\n")
		}
		quoted = !quoted
	}
	return nil
}

// maxWaiting bounds the text of the rows that wait for a decimal mark, in bytes.
const maxWaiting = 4 << 20

// markFinder decodes the records of a table by its decimal mark. The first price that has only one meaning
// shows the mark. Until then, a price such as 3,271 waits, and so do the rows behind it.
type markFinder struct {
	separator rune
	handle    func(*Entry) error

	mark    input.DecimalMark
	waiting []Entry // not decoded yet
	size    int     // of their text
}

// add takes an entry with a record or a fault, and the size of its text.
func (f *markFinder) add(e Entry, size int) error {
	price := e.record.values["price"]
	if f.mark == "" {
		f.mark = f.markShownBy(price)
	}
	mustWait := f.mark == "" && (len(f.waiting) > 0 || hasTwoReadings(price))
	f.waiting = append(f.waiting, e)
	f.size += max(size, 1<<10) // even a short row takes that much memory
	if mustWait && f.size < maxWaiting {
		return nil
	}
	return f.flush()
}

func (f *markFinder) markShownBy(price string) input.DecimalMark {
	if f.separator == ',' && hasTwoReadings(price) && strings.Contains(price, ".") {
		return input.Point // plain CSV, which must stream
	}
	return markOf(price)
}

// flush hands on the waiting entries.
func (f *markFinder) flush() error {
	mark := f.mark
	if mark == "" && f.separator != ';' { // semicolons come from countries where 3.271 is 3271
		mark = input.Point
	}
	waiting := f.waiting
	f.waiting = nil
	f.size = 0
	for i := range waiting {
		e := &waiting[i]
		if e.Fault == nil {
			e.record.mark = mark
			e = newEntry(e.Line, e.record)
		}
		if err := f.handle(e); err != nil {
			return err
		}
	}
	return nil
}

// markOf returns the decimal mark that a number must have, or none if both or neither fit.
func markOf(number string) input.DecimalMark {
	if hasTwoReadings(number) || !strings.ContainsAny(number, ".,") {
		return ""
	}
	marks := []input.DecimalMark{input.Point, input.Comma}
	if strings.Contains(number, ",") { // 8,084E-06 has no thousands
		marks = []input.DecimalMark{input.Comma, input.Point}
	}
	for _, mark := range marks {
		if _, err := mark.Decimal(number); err == nil {
			return mark
		}
	}
	return ""
}

// hasTwoReadings reports whether a number has two meanings, as 1,234 and 3.270 do.
func hasTwoReadings(number string) bool {
	byPoint, pointErr := input.Point.Decimal(number)
	byComma, commaErr := input.Comma.Decimal(number)
	return pointErr == nil && commaErr == nil && byPoint != byComma && !strings.ContainsAny(number, "eE")
}
