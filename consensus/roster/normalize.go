package roster

import (
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/gossip-price/gossip-price/global"
)

// Normalize returns a roster in the plain form, which a program can edit line by line: UTF-8 with LF, one
// address a line, times in RFC 3339, and names behind #. Comments stay, and so does the layout of lines that
// have this form. Errors are those of Parse.
func Normalize(in io.Reader) (string, error) {
	var p parser
	var text strings.Builder
	if err := p.read(in, func(l line) { text.WriteString(l.plainText()) }); err != nil {
		return "", err
	}
	return text.String(), nil
}

// plainText returns the lines that say the same in the plain form. A header or a bracket gives none.
func (l *line) plainText() string {
	switch {
	case l.quorum > 0:
		return l.format("quorum="+strconv.Itoa(l.quorum), l.comment)
	case len(l.entries) == 1:
		return l.format(l.entries[0].address.String(), l.member(l.entries[0]).Comment)
	case len(l.writtenWords()) == 0:
		return l.text + "\n"
	}
	var text strings.Builder
	if l.comment != "" {
		text.WriteString("# " + l.comment + "\n")
	}
	for _, e := range l.entries {
		text.WriteString(l.format(e.address.String(), e.name))
	}
	return text.String()
}

// format returns an address or a quorum with the line's dates.
func (l *line) format(subject, comment string) string {
	words := []string{subject}
	if !l.from.IsZero() {
		words = append(words, "from="+global.RFC3339(l.from))
	}
	if !l.until.IsZero() {
		words = append(words, "until="+global.RFC3339(l.until))
	}
	if len(l.entries) <= 1 && slices.Equal(words, l.writtenWords()) {
		return l.text + "\n"
	}
	if comment != "" {
		words = append(words, "#", comment)
	}
	return strings.Join(words, " ") + "\n"
}

// writtenWords splits the part before # as the plain form does: only at spaces and tabs.
func (l *line) writtenWords() []string {
	content, _, _ := strings.Cut(l.text, "#")
	return strings.FieldsFunc(content, func(c rune) bool { return c == ' ' || c == '\t' })
}
