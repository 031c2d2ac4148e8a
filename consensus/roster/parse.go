package roster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/global"
)

// maxAddresses bounds the member lines of a roster.
const maxAddresses = 100_000

// Parse reads a roster. quorum holds for all rounds unless a line names one. Errors name the line, and quote
// the word at fault unless it may be a secret.
func Parse(in io.Reader, quorum int) (*Roster, error) {
	var p parser
	if err := p.read(in, func(line) {}); err != nil {
		return nil, err
	}
	return newRoster(p.members, p.quorums, quorum), nil
}

// parser collects the lines of a roster.
type parser struct {
	header  header
	names   nameCheck
	members []MemberLine
	quorums []QuorumLine
}

// read collects and checks a whole roster, and shows each line to visit.
func (p *parser) read(in io.Reader, visit func(line)) error {
	err := scanLines(in, func(number int, text string) error {
		l, err := p.parseLine(number, text)
		if err != nil {
			return err
		}
		visit(l)
		return p.add(l)
	})
	if err != nil {
		return err
	}
	if len(p.members) == 0 {
		return errors.New("it names nobody")
	}
	if err := p.names.err(); err != nil && !p.header.hasName {
		return err
	}
	slices.SortStableFunc(p.quorums, func(a, b QuorumLine) int { return a.From.Compare(b.From) })
	return checkQuorums(p.quorums)
}

func (p *parser) parseLine(number int, text string) (line, error) {
	content, comment, _ := strings.Cut(text, "#")
	l := line{number: number, text: text, comment: strings.TrimSpace(comment)}
	var err error
	switch {
	case hidesLine(comment):
		err = errors.New("only some editors show the line break in its comment: use Unix line ends (LF)")
	case strings.Contains(content, "://"): // no part of it is quoted: it may have a password
		err = errors.New("it has a URL: put that behind #")
	case trimSeparators(content) == "" || isSeparatorHint(content):
	case len(p.members) == 0 && isHeader(content):
		p.header, err = parseHeader(content)
	case p.header.mayBeComment(content):
		err = errors.New(`";" may begin a comment: delete it, or write # in its place`)
	default:
		err = l.parseContent(p.header.dropRowNumber(content))
	}
	return l, err
}

func (p *parser) add(l line) error {
	if l.quorum > 0 {
		p.quorums = append(p.quorums, QuorumLine{Count: l.quorum, From: l.from, Line: l.number})
	}
	for _, e := range l.entries {
		p.names.record(l, e)
		p.members = append(p.members, l.member(e))
	}
	if len(p.members) > maxAddresses {
		return fmt.Errorf("more than %d addresses", maxAddresses)
	}
	return nil
}

// checkQuorums checks that each round has one quorum. The lines ascend by their dates.
func checkQuorums(lines []QuorumLine) error {
	if len(lines) > 0 && !lines[0].From.IsZero() {
		return fmt.Errorf("line %d: no quorum is named for the time before it: add a line such as quorum=3",
			lines[0].Line)
	}
	for i := 1; i < len(lines); i++ {
		if lines[i].From.Equal(lines[i-1].From) {
			return fmt.Errorf("line %d: line %d names a quorum for the same time: delete one, or give it a from=",
				lines[i].Line, lines[i-1].Line)
		}
	}
	return nil
}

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
