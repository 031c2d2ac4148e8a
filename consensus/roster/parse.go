package roster

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// Limits on a roster's size.
const (
	maxAddresses = 4096 // an address counts once for each line that has it
	maxDates     = 1000
)

// Parse parses a roster. Errors include the line number and quote the offending word, unless it may be a secret.
//
// quorum applies to all rounds unless the roster sets its own. Pass 0 if the user hasn't stated one. The quorum is
// then 3, and a roster that ever has more than four members fails with [ErrNoQuorum].
func Parse(in io.Reader, quorum int) (*Roster, error) {
	var p parser
	isGenerated := false
	visit := func(l line) { isGenerated = isGenerated || strings.HasPrefix(l.comment, generatedComment) }
	if err := p.read(in, visit); err != nil {
		return nil, err
	}
	r := newRoster(p.members, p.quorums, cmp.Or(quorum, DefaultQuorum))
	r.isGenerated = isGenerated
	if quorum == 0 && len(p.quorums) == 0 {
		if err := CheckDefaultQuorum(r.mostMembers()); err != nil {
			return nil, fmt.Errorf("%w: state the network's quorum, for example in a quorum= line", err)
		}
	}
	return r, nil
}

// parser collects the lines of a roster.
type parser struct {
	header  header
	names   nameCheck
	members []MemberLine
	quorums []QuorumLine
}

// read parses and validates a whole roster, calling visit for each line.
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
		return errors.New("the roster has no addresses")
	}
	if len(datesOf(p.members, p.quorums)) > maxDates {
		return fmt.Errorf("more than %d different dates", maxDates)
	}
	if err := p.names.err(); err != nil && !p.header.hasName {
		return err
	}
	if err := checkOverlaps(p.members); err != nil {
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
		err = errors.New("the comment contains a line break that only some editors show: use Unix line endings (LF)")
	case strings.Contains(content, "://"): // quote nothing, because the URL may contain a password
		err = errors.New("unexpected URL: move it to a # comment")
	case trimSeparators(content) == "" || isSeparatorHint(content):
	case len(p.members) == 0 && isHeader(content):
		p.header, err = parseHeader(content)
	case p.header.mayBeComment(content):
		err = errors.New(`";" does not start a comment: remove it or use # instead`)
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

// checkOverlaps rejects a date that falls inside another line for the same address. Otherwise an operator who revokes a
// key by adding a line, instead of editing the existing one, would leave it trusted.
func checkOverlaps(lines []MemberLine) error {
	const problem = "line %d: %s= has no effect, because line %d lists the same address for that time: keep one of the lines"
	byAddress := map[signing.Address][]MemberLine{}
	for _, l := range lines {
		byAddress[l.Address] = append(byAddress[l.Address], l)
	}
	for _, l := range lines {
		if !l.appliesAt(l.From) { // a canceled membership
			continue
		}
		for _, other := range byAddress[l.Address] {
			switch {
			case other.spans(l.Until):
				return fmt.Errorf(problem, l.Line, "until", other.Line)
			case other.spans(l.From):
				return fmt.Errorf(problem, l.Line, "from", other.Line)
			}
		}
	}
	return nil
}

// checkQuorums checks that every round has exactly one quorum. The lines must be sorted by date.
func checkQuorums(lines []QuorumLine) error {
	if len(lines) > 0 && !lines[0].From.IsZero() {
		return fmt.Errorf("line %d: no quorum is set before this date: add a line such as quorum=3",
			lines[0].Line)
	}
	for i := 1; i < len(lines); i++ {
		if lines[i].From.Equal(lines[i-1].From) {
			return fmt.Errorf("line %d: line %d already sets a quorum for the same time: remove one or change its from=",
				lines[i].Line, lines[i-1].Line)
		}
	}
	return nil
}

const (
	maxLines     = 100_000  // bufio.Scanner limits each line to 64 KiB
	maxTextBytes = 32 << 20 // after decompression; a small gzip file can expand to much more
)

// scanLines calls handle for each line and prefixes any error with the line number.
func scanLines(in io.Reader, handle func(number int, text string) error) error {
	text, err := global.Text(in)
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(text)
	size := 0
	number := 1
	// Check Err as well, because after a read error the scanner still returns the truncated line.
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
		return fmt.Errorf("line %d: longer than 64 KiB: put each address on its own line", number)
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("line %d: %w", number, err)
	}
	return nil
}

// rareBreaks end a line in some editors, and not in others.
const rareBreaks = "\v\f\u0085\u2028\u2029"

// hidesLine reports whether a comment contains one of rareBreaks followed by an address or a quorum. Whether
// that text appears commented out would depend on the editor.
func hidesLine(comment string) bool {
	start := strings.IndexAny(comment, rareBreaks)
	if start < 0 {
		return false
	}
	return strings.Contains(comment[start:], "0x") || strings.Contains(comment[start:], "quorum=")
}
