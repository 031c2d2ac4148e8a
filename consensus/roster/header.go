package roster

import (
	"fmt"
	"slices"
	"strings"
)

// header is the first row of a roster in CSV. An address is known by its form, so the order of the columns
// does not matter.
type header struct {
	semicolons    int
	hasName       bool
	hasRowNumbers bool // pandas writes them in a first column without a title
}

// The words of the columns' titles, for hasWordOf.
const (
	addressTitles = "address addresses addr signer signers member members account wallet"
	nameTitles    = "name names node label operator owner"
	otherTitles   = "eth ethereum public"
)

func isHeader(content string) bool {
	return !strings.Contains(content, "=") &&
		hasWordOf(content, addressTitles) &&
		countAddresses(splitCells(content)) == 0
}

// parseHeader refuses each column that it does not know: that column may say who counts.
func parseHeader(content string) (header, error) {
	for _, title := range splitWords(content) {
		if !isKnownTitle(title) {
			return header{}, fmt.Errorf("%s: want only the columns address and name: "+
				"put a title behind #, and from=TIME or until=TIME behind an address", quote(title))
		}
	}
	return header{
		semicolons:    strings.Count(content, ";"),
		hasName:       hasWordOf(content, nameTitles),
		hasRowNumbers: strings.IndexFunc(strings.TrimPrefix(content, `""`), isCellSeparator) == 0,
	}, nil
}

func isKnownTitle(title string) bool {
	known := strings.Fields(addressTitles + " " + nameTitles + " " + otherTitles)
	isJoint := func(c rune) bool { return c == '_' || c == '-' || c == ':' }
	for word := range strings.FieldsFuncSeq(strings.ToLower(title), isJoint) {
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

// mayBeComment reports whether a line begins with a semicolon that does not end an empty cell.
func (h header) mayBeComment(content string) bool {
	return strings.HasPrefix(strings.TrimSpace(content), ";") && strings.Count(content, ";") != h.semicolons
}

// isSeparatorHint reports whether a line is like "sep=;", which tells Excel the separator.
func isSeparatorHint(content string) bool { return trimSeparators(content) == "sep=" }
