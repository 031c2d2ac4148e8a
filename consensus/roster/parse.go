package roster

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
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
