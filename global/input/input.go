// Package input reads what people type and save. It has one parser for each kind of value. Settings, flags,
// the API and files all use it, so they accept the same forms. docs/input.md names them.
//
// Blanks around a value never matter. Errors wrap global.ErrMalformed, and name the cause or the right form.
// They don't quote the text, which may be a secret. Those of numbers and times may show how it was read.
//
// Signed text and the messages of peers have exactly one form. They are not read here.
package input

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/global"
)

// ErrAmbiguous is wrapped by the error for a value whose meaning depends on the country, such as 01/02/2026
// or 1,234. The other rows of a file may settle it.
var ErrAmbiguous = errors.New("ambiguous")

// maxValue bounds the text of a time, a duration or a number, in bytes.
const maxValue = 128

// Trim removes what nobody sees around a value: blanks, line ends, byte order marks and the like.
func Trim(text string) string { return strings.TrimFunc(text, isInvisible) }

func isInvisible(c rune) bool {
	return unicode.IsSpace(c) || (c > unicode.MaxASCII && unicode.Is(unicode.Cf, c))
}

// List returns the trimmed items of a comma list, and none for an empty text. A comma may end the list. Other
// empty items stay, for the caller to refuse: they are often variables that were not set.
func List(text string) []string {
	text = Trim(text)
	if text == "" {
		return nil
	}
	items := strings.Split(strings.TrimSuffix(text, ","), ",")
	for i, item := range items {
		items[i] = Trim(item)
	}
	return items
}

// formError wraps global.ErrMalformed without adding that word to the message.
type formError struct{ cause error }

func (e formError) Error() string { return e.cause.Error() }

func (e formError) Unwrap() []error { return []error{global.ErrMalformed, e.cause} }

// refuse is fmt.Errorf for the errors of this package.
func refuse(format string, args ...any) error { return formError{fmt.Errorf(format, args...)} }

const digits = "0123456789"

// isDigits reports whether a text is one digit or more, and nothing else.
func isDigits(text string) bool { return text != "" && strings.TrimLeft(text, digits) == "" }

// cutLeading splits a text behind the characters of a set with which it begins.
func cutLeading(text, set string) (leading, rest string) {
	rest = strings.TrimLeft(text, set)
	return text[:len(text)-len(rest)], rest
}

// cutSign removes a leading + or -.
func cutSign(text string) (unsigned string, negative bool) {
	if unsigned, negative := strings.CutPrefix(text, "-"); negative {
		return unsigned, true
	}
	return strings.TrimPrefix(text, "+"), false
}

// plainBlanks replaces the no-break spaces that pages and spreadsheets put inside a value.
func plainBlanks(text string) string {
	text = strings.ReplaceAll(text, "\u00a0", " ")
	return strings.ReplaceAll(text, "\u202f", " ")
}

const (
	quoteMarks = "\"'`‘’“”„"

	hasQuotes   = "it has a quote, which only a shell removes: want the value without quotes"
	hasComment  = "it has a comment, which only a shell removes: want the comment on a line of its own"
	hasVariable = "it has a variable, which only a shell expands: want the value of the variable"
)

var (
	shellComment    = regexp.MustCompile(`(^|[\s\pZ])#`)
	shellVariable   = regexp.MustCompile(`(\$[A-Za-z_{(]|%[A-Za-z_]{3}\w*%)`) // but not the escapes of a%C3%A4
	leadingVariable = regexp.MustCompile(`^` + shellVariable.String())
	leadingQuote    = regexp.MustCompile(`^[` + quoteMarks + `]`)
)

// CheckLiteral refuses a value that was written for a shell, but has not passed one: it begins with a quote
// or a variable, or a comment follows it. 'docker run --env-file' passes all of these on.
func CheckLiteral(text string) error {
	text = Trim(text)
	switch {
	case leadingQuote.MatchString(text):
		return refuse(hasQuotes)
	case shellComment.MatchString(text):
		return refuse(hasComment)
	case leadingVariable.MatchString(text):
		return refuse(hasVariable)
	default:
		return nil
	}
}
