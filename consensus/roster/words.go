package roster

import (
	"strings"
	"unicode"
)

// cell contains the words between two CSV separators or inside a pair of quotes.
type cell []string

// splitCells splits text into cells, dropping empty ones.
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

// splitWords splits text at separators, but keeps an apostrophe inside a word, as in O'Brien.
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

// firstWord returns the first word of text, or "" if there is none.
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

// isSeparator reports whether c separates words and has no other meaning.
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
