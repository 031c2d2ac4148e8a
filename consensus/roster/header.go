package roster

import (
	"fmt"
	"slices"
	"strings"
)

// header describes the header row of a CSV roster. Addresses are recognized by their format, so the order of
// the columns does not matter.
type header struct {
	semicolons    int
	hasName       bool
	hasRowNumbers bool // pandas writes row numbers in an untitled first column
}

// Words that may appear in column titles, in the list format of containsAnyWord.
const (
	addressTitles = "address addresses addr signer signers member members account wallet"
	nameTitles    = "name names node label operator owner"
	otherTitles   = "eth ethereum public"
)

func isHeader(content string) bool {
	return !strings.Contains(content, "=") &&
		containsAnyWord(content, addressTitles) &&
		countAddresses(splitCells(content)) == 0
}

// parseHeader rejects unknown columns, because such a column might indicate who is a member.
func parseHeader(content string) (header, error) {
	for _, title := range splitWords(content) {
		if !isKnownTitle(title) {
			return header{}, fmt.Errorf("unknown column %s: only address and name are supported; "+
				"start a title line with #, and write dates as from=TIME or until=TIME after the address", quote(title))
		}
	}
	return header{
		semicolons:    strings.Count(content, ";"),
		hasName:       containsAnyWord(content, nameTitles),
		hasRowNumbers: strings.IndexFunc(strings.TrimPrefix(content, `""`), isCellSeparator) == 0,
	}, nil
}

func isKnownTitle(title string) bool {
	known := strings.Fields(addressTitles + " " + nameTitles + " " + otherTitles)
	isWordSeparator := func(c rune) bool { return c == '_' || c == '-' || c == ':' }
	for word := range strings.FieldsFuncSeq(strings.ToLower(title), isWordSeparator) {
		if !slices.Contains(known, word) {
			return false
		}
	}
	return true
}

func (h header) dropRowNumber(content string) string {
	end := strings.IndexFunc(content, isCellSeparator)
	if h.hasRowNumbers && end > 0 && strings.Trim(content[:end], digits+`"`) == "" {
		return content[end:]
	}
	return content
}

// mayBeComment reports whether a line starts with a semicolon that can't be explained as an empty first cell.
func (h header) mayBeComment(content string) bool {
	return strings.HasPrefix(strings.TrimSpace(content), ";") && strings.Count(content, ";") != h.semicolons
}

// isSeparatorHint reports whether a line is Excel's separator hint, such as "sep=;".
func isSeparatorHint(content string) bool { return trimSeparators(content) == "sep=" }
