package roster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

// MaxQuorum is the most signatures that a certificate has.
const MaxQuorum = 31

// line is what one line of a roster says: addresses, a quorum, or nothing.
type line struct {
	number  int
	text    string // as it is written
	entries []entry
	quorum  int // 0: none
	from    time.Time
	until   time.Time
	comment string
}

// parseContent reads the part of a line before its #.
func (l *line) parseContent(content string) error {
	rest, options := cutOptions(content)
	for _, o := range options {
		if err := l.setOption(o); err != nil {
			return err
		}
	}
	if l.quorum > 0 {
		return l.checkQuorum(rest)
	}
	entries, err := parseEntries(splitCells(rest))
	if err != nil {
		return err
	}
	l.entries = entries
	if len(options) > 0 && len(entries) != 1 {
		return fmt.Errorf("%s: a date needs a line with exactly one address", options[0].quoted())
	}
	if len(entries) == 0 || (len(entries) == 1 && entries[0].name == "") {
		// An old roster may have a date in this comment, and verify must read it. Check refuses it for nodes.
		return nil
	}
	return checkComment(l.comment)
}

func (l *line) setOption(o option) (err error) {
	switch strings.ToLower(o.name) {
	case "from":
		l.from, err = o.date()
	case "until":
		l.until, err = o.date()
	case "quorum":
		if l.quorum > 0 {
			return fmt.Errorf("%s: give each quorum its own line", o.quoted())
		}
		l.quorum, err = input.Int(o.value, 1, MaxQuorum)
	default:
		return fmt.Errorf("%s: want an address, from=, until= or quorum=", quoteWord(o.name+"="+o.value))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", o.quoted(), err)
	}
	return nil
}

func (l *line) checkQuorum(rest string) error {
	if word := firstWord(rest); word != "" {
		return fmt.Errorf("%s: a quorum needs its own line, with nothing but from=", quote(word))
	}
	if !l.until.IsZero() {
		return errors.New(`"until=": a quorum lasts until the next one: give that a line with from=`)
	}
	return nil
}

// member puts the name of an entry where the plain form has it: at the start of the comment.
func (l *line) member(e entry) MemberLine {
	comment := e.name
	switch {
	case len(l.entries) > 1: // the comment of a list names no single member
	case e.name == "":
		comment = l.comment
	case l.comment != "":
		comment += " # " + l.comment
	}
	return MemberLine{Address: e.address, From: l.from, Until: l.until, Comment: comment, Line: l.number}
}

// entry is an address with the name beside it, if it has one.
type entry struct {
	address signing.Address
	name    string
}

// parseEntries reads the addresses of a line. In a list, a name must share the cell of its address: otherwise
// it could belong to either neighbour.
func parseEntries(cells []cell) ([]entry, error) {
	if countAddresses(cells) == 1 {
		return parseGroup(cells)
	}
	var entries []entry
	for _, c := range cells {
		group, err := parseGroup([]cell{c})
		if err != nil {
			return nil, err
		}
		entries = append(entries, group...)
	}
	return entries, nil
}

// parseGroup reads one address with its name, or several without names.
func parseGroup(cells []cell) ([]entry, error) {
	var entries []entry
	var names []string
	for _, word := range joinNames(cells) {
		if !isAddressLike(word) {
			names = append(names, word)
			continue
		}
		address, err := parseAddress(strings.TrimSuffix(word, ":"))
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry{address: address})
	}
	if len(names) == 0 {
		return entries, nil
	}
	if len(entries) != 1 { // only one word is quoted: the line may be a seed phrase
		return nil, fmt.Errorf("%s: want an address, a name beside one address, quorum=N, or a comment behind #",
			quote(firstWord(names[0])))
	}
	name, err := parseName(names)
	entries[0].name = name
	return entries, err
}

// joinNames returns the words of some cells. A cell without an address counts as one word.
func joinNames(cells []cell) []string {
	var words []string
	for _, c := range cells {
		if slices.ContainsFunc(c, isAddressLike) {
			words = append(words, c...)
		} else {
			words = append(words, strings.Join(c, " "))
		}
	}
	return words
}

func countAddresses(cells []cell) int {
	count := 0
	for _, c := range cells {
		for _, word := range c {
			if isAddressLike(word) {
				count++
			}
		}
	}
	return count
}

const (
	digits    = "0123456789"
	hexDigits = digits + "abcdefABCDEF"
	// maxHexInName is more hex digits in a row than words and unix times have.
	maxHexInName = 15
)

// isAddressLike reports whether a word is meant as an address, even if it is broken or lacks its 0x.
func isAddressLike(word string) bool {
	if strings.HasPrefix(word, "0x") || strings.HasPrefix(word, "0X") {
		return true
	}
	return slices.ContainsFunc(runsOf(word, hexDigits), func(run string) bool { return len(run) > maxHexInName })
}

// runsOf returns the parts of a text that have only characters of a set.
func runsOf(text, set string) []string {
	return strings.FieldsFunc(text, func(c rune) bool { return !strings.ContainsRune(set, c) })
}

// option is a NAME=VALUE of a line.
type option struct{ name, value string }

func (o option) quoted() string { return quote(o.name + "=" + o.value) }

// cutOptions takes the options out of a line. A time may have blanks, so a value lasts until the next option,
// or the Z that ends a time. Otherwise the zone of "until=2026-12-23 17:40 CET" would pass as a name.
//
// "0xab until=2026-12-23 17:40Z node1" gives the option until, and the rest "0xab , node1".
func cutOptions(content string) (rest string, options []option) {
	parts := strings.Split(content, "=")
	options = make([]option, len(parts)-1)
	for i := range options {
		before, name := cutLastWord(parts[i])
		parts[i] = before
		options[i].name = name
	}
	for i := range options {
		value, behind := cutValue(parts[i+1])
		options[i].value = value
		parts[i+1] = behind
	}
	return strings.Join(parts, ","), options
}

func cutValue(text string) (value, rest string) {
	beforeZone, rest, _ := strings.Cut(text, "Z")
	endsWord := strings.IndexFunc(rest, isSeparator) == 0
	if endsWord && strings.TrimRight(beforeZone, digits) != beforeZone {
		return trimSeparators(beforeZone + "Z"), rest
	}
	return trimSeparators(text), ""
}

// date reads the value as a time, never a relative one: each reader would get another roster. Rounds begin at
// whole seconds, so it rounds up to one.
func (o option) date() (time.Time, error) {
	date, err := input.Time(o.value)
	if err != nil {
		return time.Time{}, o.explain(err)
	}
	if o.value == "0" {
		return time.Time{}, errors.New("0 may mean 1970 or no date: delete it, or name a day")
	}
	latest := time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC) // a later one can't be written
	if date.After(latest) {
		return latest, nil
	}
	return date.Add(time.Second - 1).Truncate(time.Second), nil
}

// explain adds the way out for a value that has a word behind its time.
func (o option) explain(err error) error {
	before, word := cutLastWord(o.value)
	switch {
	case !isTime(trimSeparators(before)):
		return err
	case isAddressLike(word):
		return errors.New("a date needs a line with exactly one address, and stands behind it")
	default:
		return fmt.Errorf("%w; if %s is a name, put it behind #", err, quote(word))
	}
}

// isTime reports whether a text is a time, even an ambiguous one.
func isTime(text string) bool {
	_, err := input.Time(text)
	return err == nil || errors.Is(err, input.ErrAmbiguous)
}

// checkComment refuses a date that was added at the end of a line, behind its #. A key that the operator
// meant to remove would go on counting.
func checkComment(comment string) error {
	_, options := cutOptions(comment)
	for _, o := range options {
		isDate := strings.EqualFold(o.name, "from") || strings.EqualFold(o.name, "until")
		if isDate && (isTime(o.value) || isTime(firstWord(o.value))) {
			return fmt.Errorf("%s is in the comment: move it before the #, or delete it", o.quoted())
		}
	}
	return nil
}
