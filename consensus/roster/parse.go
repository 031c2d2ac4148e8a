package roster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

const (
	maxLines  = 100_000 // of 64 KiB at most, which is the scanner's limit
	maxQuorum = 31      // a certificate has no more signatures
)

// Parse reads a roster. quorum holds for all rounds unless a line names one. Errors name the line, and quote
// the word at fault unless it may be a secret.
func Parse(in io.Reader, quorum int) (*Roster, error) {
	text, err := global.Text(in)
	if err != nil {
		return nil, err
	}
	var p parser
	lines := bufio.NewScanner(text)
	number := 1
	for ; lines.Scan(); number++ {
		if number > maxLines {
			return nil, fmt.Errorf("more than %d lines", maxLines)
		}
		if err := p.addLine(number, lines.Text()); err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("line %d: %w", number, err)
	}
	if len(p.members) == 0 {
		return nil, errors.New("it names nobody")
	}
	slices.SortStableFunc(p.quorums, func(a, b QuorumLine) int { return a.From.Compare(b.From) })
	if err := checkQuorums(p.quorums); err != nil {
		return nil, err
	}
	return newRoster(p.members, p.quorums, quorum), nil
}

// parser collects the lines of a roster.
type parser struct {
	members []MemberLine
	quorums []QuorumLine
}

func (p *parser) addLine(number int, line string) error {
	if hidesLine(line) {
		return errors.New("it ends with a lone CR or the like: save the file with Unix line ends (LF)")
	}
	content, comment, _ := strings.Cut(line, "#")
	words := strings.Fields(content)
	switch {
	case len(words) == 0:
		return nil
	case strings.HasPrefix(strings.ToLower(words[0]), "quorum"):
		return p.addQuorum(number, words)
	default:
		return p.addMember(number, words, strings.TrimSpace(comment))
	}
}

// hidesLine reports whether an address or a quorum follows a character that editors show as a line break.
// Behind a # it would be lost as a part of the comment.
func hidesLine(line string) bool {
	isBreak := func(c rune) bool { return strings.ContainsRune("\r\v\f\u0085\u2028\u2029", c) }
	for i, part := range strings.FieldsFunc(strings.TrimSpace(line), isBreak) {
		part = strings.TrimSpace(part)
		if i > 0 && (strings.HasPrefix(part, "0x") || strings.HasPrefix(part, "quorum=")) {
			return true
		}
	}
	return false
}

// addQuorum reads quorum=N [from=TIME].
func (p *parser) addQuorum(number int, words []string) error {
	count, err := strconv.Atoi(strings.TrimPrefix(words[0], "quorum="))
	if err != nil || count < 1 || count > maxQuorum {
		return fmt.Errorf("%s: want quorum= and a number from 1 to %d, such as quorum=3",
			quote(words[0]), maxQuorum)
	}
	from, until, err := parseDates(words[1:])
	if err != nil {
		return err
	}
	if !until.IsZero() {
		return errors.New(`"until=": a quorum lasts until the next one: give that a line with from=`)
	}
	p.quorums = append(p.quorums, QuorumLine{Count: count, From: from, Line: number})
	return nil
}

// addMember reads ADDRESS [from=TIME] [until=TIME].
func (p *parser) addMember(number int, words []string, comment string) error {
	address, err := signing.ParseAddress(words[0])
	if err != nil {
		return fmt.Errorf("%s: %w", quoteFirst(words[0]), err)
	}
	from, until, err := parseDates(words[1:])
	if err != nil {
		return err
	}
	member := MemberLine{Address: address, From: from, Until: until, Comment: comment, Line: number}
	p.members = append(p.members, member)
	return nil
}

func parseDates(words []string) (from, until time.Time, err error) {
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		date, valid := parseDate(value)
		switch {
		case valid && name == "from":
			from = date
		case valid && name == "until":
			until = date
		default:
			const want = "from= or until= and a time such as 2026-11-27T18:34:00Z"
			return time.Time{}, time.Time{}, fmt.Errorf("%s: want %s", quote(word), want)
		}
	}
	return from, until, nil
}

// parseDate reads a time with its zone, with or without seconds. Rounds begin at whole seconds, so it rounds
// up to one.
func parseDate(text string) (date time.Time, valid bool) {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00"} {
		if date, err := time.Parse(layout, text); err == nil {
			return date.Add(time.Second - 1).Truncate(time.Second).UTC(), true
		}
	}
	return time.Time{}, false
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
