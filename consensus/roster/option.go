package roster

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
)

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
