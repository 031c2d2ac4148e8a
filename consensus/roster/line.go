package roster

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

// line is one parsed line of a roster. It contains addresses, a quorum, or neither.
type line struct {
	number  int
	text    string // the line verbatim
	entries []entry
	quorum  int // 0 if the line sets no quorum
	from    time.Time
	until   time.Time
	comment string
}

// parseContent parses the part of a line before the #.
func (l *line) parseContent(content string) error {
	rest, options := cutOptions(content)
	for i, o := range options {
		if slices.ContainsFunc(options[:i], o.hasSameName) {
			return fmt.Errorf("%s: the line already has %s=: keep only one", o.quoted(), strings.ToLower(o.name))
		}
		if err := l.setOption(o); err != nil {
			return err
		}
	}
	if err := checkComment(l.comment); err != nil {
		return err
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
		return fmt.Errorf("%s: a line with a date must have exactly one address", options[0].quoted())
	}
	return nil
}

func (l *line) setOption(o option) (err error) {
	switch strings.ToLower(o.name) {
	case "from":
		l.from, err = o.date()
	case "until":
		l.until, err = o.date()
	case "quorum":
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
		return fmt.Errorf("%s: a quorum must be on its own line, optionally with from=", quote(word))
	}
	if !l.until.IsZero() {
		return errors.New(`"until=": not allowed on a quorum: add another quorum line with from= instead`)
	}
	return nil
}

// member converts an entry to a MemberLine. The name goes at the start of the comment, as in the canonical
// form.
func (l *line) member(e entry) MemberLine {
	comment := e.name
	switch {
	case len(l.entries) > 1: // a comment on a list does not belong to any one member
	case e.name == "":
		comment = l.comment
	case l.comment != "":
		comment += " # " + l.comment
	}
	// Parsing "Acme :" leaves the name "Acme ". Trim the whole comment rather than the name, because a
	// consortium's fingerprint ignores a space at the end of a line, but includes one before a #.
	comment = strings.TrimSpace(comment)
	return MemberLine{Address: e.address, From: l.from, Until: l.until, Comment: comment, Line: l.number}
}

// entry is an address and its optional name.
type entry struct {
	address signing.Address
	name    string
}

// parseEntries parses the addresses on a line. If there are several, a name must be in the same cell as its
// address, because otherwise it could belong to either neighbor.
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

// parseGroup parses either one address with a name, or several addresses without names.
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
	if len(entries) == 0 && path.IsAbs(names[0]) { // such as a container's GP_SIGNERS
		return nil, fmt.Errorf("%s is a path, not an address: copy the file that it names, for example with docker cp",
			quote(firstWord(names[0])))
	}
	if len(entries) != 1 { // quote only one word, because the line may be a seed phrase
		return nil, fmt.Errorf("%s: want an address, a name next to a single address, quorum=N or a # comment",
			quote(firstWord(names[0])))
	}
	name, err := parseName(names)
	entries[0].name = name
	return entries, err
}

// joinNames flattens cells into words. A cell without an address becomes a single word.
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
	// maxHexInName is the longest run of hex digits allowed in a name. Words and Unix timestamps have shorter
	// runs.
	maxHexInName = 15
)

// isAddressLike reports whether a word was probably meant as an address, even if it is malformed or has no 0x
// prefix.
func isAddressLike(word string) bool {
	if strings.HasPrefix(word, "0x") || strings.HasPrefix(word, "0X") {
		return true
	}
	return slices.ContainsFunc(runsOf(word, hexDigits), func(run string) bool { return len(run) > maxHexInName })
}

// runsOf returns the maximal substrings of text that consist only of characters in set.
func runsOf(text, set string) []string {
	return strings.FieldsFunc(text, func(c rune) bool { return !strings.ContainsRune(set, c) })
}

// option is a NAME=VALUE pair on a line.
type option struct{ name, value string }

func (o option) quoted() string { return quote(o.name + "=" + o.value) }

func (o option) hasSameName(other option) bool { return strings.EqualFold(o.name, other.name) }

// cutOptions extracts the options from a line. Because a time may contain spaces, a value extends to the next
// option or to the Z that ends a time. Otherwise the zone in "until=2026-12-23 17:40 CET" would be accepted
// as a name.
//
// For example, "0xab until=2026-12-23 17:40Z node1" yields the option until and the rest "0xab , node1".
func cutOptions(content string) (rest string, options []option) {
	parts := strings.Split(content, "=")
	options = make([]option, len(parts)-1)
	for i := range options {
		before, name := cutLastWord(parts[i])
		parts[i] = before
		options[i].name = name
	}
	for i := range options {
		value, after := cutValue(parts[i+1])
		options[i].value = value
		parts[i+1] = after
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

// date parses the value as an absolute time. A relative time would give each reader a different roster. The
// result is rounded up to a whole second, because rounds start on whole seconds.
func (o option) date() (time.Time, error) {
	date, err := input.Time(o.value)
	if err != nil {
		return time.Time{}, o.explain(err)
	}
	if o.value == "0" {
		return time.Time{}, errors.New("0 could mean 1970 or no date: remove the option or give a date")
	}
	latest := time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC) // RFC 3339 can't represent later times
	if date.After(latest) {
		return latest, nil
	}
	return date.Add(time.Second - 1).Truncate(time.Second), nil
}

// explain adds a suggested fix to err if the value is a valid time followed by another word.
func (o option) explain(err error) error {
	before, word := cutLastWord(o.value)
	switch {
	case !isTime(trimSeparators(before)):
		return err
	case isAddressLike(word):
		return errors.New("a line with a date must have exactly one address, written before the date")
	default:
		return fmt.Errorf("%w; if %s is a name, move it to a # comment", err, quote(word))
	}
}

// isTime reports whether text is a time, even an ambiguous one.
func isTime(text string) bool {
	_, err := input.Time(text)
	return err == nil || errors.Is(err, input.ErrAmbiguous)
}

// checkComment rejects a date that was appended to a line after the #. Otherwise a key that the operator
// meant to remove would remain a member.
func checkComment(comment string) error {
	_, options := cutOptions(comment)
	for _, o := range options {
		isDate := strings.EqualFold(o.name, "from") || strings.EqualFold(o.name, "until")
		if isDate && (isTime(o.value) || isTime(firstWord(o.value))) {
			return fmt.Errorf("%s is in the comment, where it has no effect: move it before the # or remove it",
				o.quoted())
		}
	}
	return nil
}
