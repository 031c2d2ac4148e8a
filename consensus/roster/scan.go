package roster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/global"
)

// This file splits a roster into lines, a line into cells, and a cell into words.

const (
	maxLines     = 100_000  // the scanner limits each to 64 KiB
	maxTextBytes = 32 << 20 // a small gzip file may hold much more
)

// scanLines calls handle for each line, and adds the line's number to its error.
func scanLines(in io.Reader, handle func(number int, text string) error) error {
	text, err := global.Text(in)
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(text)
	size := 0
	number := 1
	// After an error the scanner still gives the line that the error has cut.
	for ; lines.Scan() && lines.Err() == nil; number++ {
		size += len(lines.Bytes())
		if number > maxLines || size > maxTextBytes {
			return fmt.Errorf("more than %d lines or %d MiB", maxLines, maxTextBytes>>20)
		}
		if err := handle(number, lines.Text()); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d: it is longer than 64 KiB: give each address its own line", number)
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("line %d: %w", number, err)
	}
	return nil
}

// rareBreaks end a line in some editors, and not in others.
const rareBreaks = "\v\f\u0085\u2028\u2029"

// hidesLine reports whether an address or a quorum follows a rare line break in a comment. People would
// disagree on whether it counts.
func hidesLine(comment string) bool {
	start := strings.IndexAny(comment, rareBreaks)
	if start < 0 {
		return false
	}
	return strings.Contains(comment[start:], "0x") || strings.Contains(comment[start:], "quorum=")
}

// cell is the words between two separators of CSV, or in quotes.
type cell []string

// splitCells returns the cells that have a word.
func splitCells(text string) []cell {
	var cells []cell
	quoted := false
	for part := range strings.SplitSeq(text, `"`) {
		endsCell := func(c rune) bool { return !quoted && isCellSeparator(c) }
		for cellText := range strings.FieldsFuncSeq(part, endsCell) {
			if words := splitWords(cellText); len(words) > 0 {
				cells = append(cells, words)
			}
		}
		quoted = !quoted
	}
	return cells
}

// splitWords keeps an apostrophe inside a word, as in O'Brien.
func splitWords(text string) []string {
	endsWord := func(c rune) bool { return isSeparator(c) && c != '\'' && c != '’' }
	var words []string
	for word := range strings.FieldsFuncSeq(text, endsWord) {
		if trimmed := trimSeparators(word); trimmed != "" {
			words = append(words, trimmed)
		}
	}
	return words
}

// firstWord is empty if a text has no word.
func firstWord(text string) string {
	text = strings.TrimLeftFunc(text, isSeparator)
	return strings.TrimSuffix(text, strings.TrimLeftFunc(text, isInWord))
}

func cutLastWord(text string) (before, word string) {
	text = strings.TrimRightFunc(text, isSeparator)
	before = strings.TrimRightFunc(text, isInWord)
	return before, text[len(before):]
}

func trimSeparators(text string) string { return strings.TrimFunc(text, isSeparator) }

func isInWord(c rune) bool { return !isSeparator(c) }

func isCellSeparator(c rune) bool {
	return isSeparator(c) && strings.ContainsRune(",;|\t"+rareBreaks, c)
}

// isSeparator reports whether a character stands between words, and means nothing else.
func isSeparator(c rune) bool {
	switch c {
	case ',', ';', '|', '"', '\'', '[', ']':
		return true
	}
	if ' ' < c && c <= unicode.MaxASCII {
		return false
	}
	return unicode.IsSpace(c) || unicode.In(c, unicode.Cf, unicode.Quotation_Mark)
}
