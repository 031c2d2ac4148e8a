package rows

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
)

// This file refuses tables in which another reader would find other cells or more rows.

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
