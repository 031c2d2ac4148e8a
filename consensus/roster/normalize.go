package roster

import (
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// Normalize converts a roster to the canonical form, which a program can edit line by line: UTF-8 with LF
// line endings, one address per line, times in RFC 3339, and names in # comments. It preserves comments and
// leaves lines that are already canonical unchanged. It returns the same errors as Parse with a stated quorum.
func Normalize(in io.Reader) (string, error) {
	var p parser
	var text strings.Builder
	if err := p.read(in, func(l line) { text.WriteString(l.canonicalText()) }); err != nil {
		return "", err
	}
	return text.String(), nil
}

// canonicalText returns the line in canonical form, which may be several lines. A header or a lone bracket
// yields none.
func (l *line) canonicalText() string {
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

// format returns a canonical line for an address or quorum, with this line's dates.
func (l *line) format(subject, comment string) string {
	canonicalWords := strings.Fields(formatLine(subject, l.from, l.until, ""))
	if len(l.entries) <= 1 && slices.Equal(canonicalWords, l.writtenWords()) {
		return l.text + "\n"
	}
	return formatLine(subject, l.from, l.until, comment)
}

// writtenWords splits the text before the # at spaces and tabs only, as in the canonical form.
func (l *line) writtenWords() []string {
	content, _, _ := strings.Cut(l.text, "#")
	return strings.FieldsFunc(content, func(c rune) bool { return c == ' ' || c == '\t' })
}

// Text returns the line in canonical form, including its line break.
func (m *MemberLine) Text() string { return formatLine(m.Address.String(), m.From, m.Until, m.Comment) }

// Text returns the line in canonical form, including its line break.
func (q QuorumLine) Text() string {
	return formatLine("quorum="+strconv.Itoa(q.Count), q.From, time.Time{}, "")
}

func formatLine(text string, from, until time.Time, comment string) string {
	if !from.IsZero() {
		text += " from=" + global.RFC3339(from)
	}
	if !until.IsZero() {
		text += " until=" + global.RFC3339(until)
	}
	if comment != "" {
		text += " # " + comment
	}
	return text + "\n"
}
