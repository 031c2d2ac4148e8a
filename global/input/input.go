// Package input owns one parser for each kind of user-supplied value, so that settings, flags, the API and file readers
// all accept the formats in docs/reference/input.md. It may use packages global and price and check whether a path
// exists, but no network.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
//
// Whitespace around a value is ignored. Errors wrap global.ErrMalformed and state the cause or the expected
// format. They never quote the input, which may be a secret, although errors about numbers and times may show
// how it was interpreted.
//
// Signed text and peer messages have a single canonical form and are not parsed here.
package input

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/global"
)

// ErrAmbiguous is wrapped by the error for a value whose meaning depends on the locale, such as 01/02/2026 or
// 1,234. In a file, the other rows may resolve the ambiguity.
var ErrAmbiguous = errors.New("ambiguous")

// maxValue is the maximum length of a time, duration or number, in bytes.
const maxValue = 128

// Trim removes leading and trailing whitespace and invisible characters such as byte order marks.
func Trim(text string) string { return strings.TrimFunc(text, isInvisible) }

func isInvisible(c rune) bool {
	return unicode.IsSpace(c) || (c > unicode.MaxASCII && unicode.Is(unicode.Cf, c))
}

// List splits a comma-separated list into trimmed items. It returns nil for empty text and allows a trailing
// comma. Other empty items are kept so that the caller can reject them, because they often come from unset
// variables.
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

// formatError wraps global.ErrMalformed without adding its text to the message.
type formatError struct{ cause error }

func (e formatError) Error() string { return e.cause.Error() }

func (e formatError) Unwrap() []error { return []error{global.ErrMalformed, e.cause} }

// malformedf is like fmt.Errorf, but the error also wraps global.ErrMalformed.
func malformedf(format string, args ...any) error { return formatError{fmt.Errorf(format, args...)} }

const digits = "0123456789"

// isDigits reports whether text is non-empty and consists only of digits.
func isDigits(text string) bool { return text != "" && strings.TrimLeft(text, digits) == "" }

// cutLeading splits text after its longest prefix of characters in set.
func cutLeading(text, set string) (leading, rest string) {
	rest = strings.TrimLeft(text, set)
	return text[:len(text)-len(rest)], rest
}

// plainSpaces replaces the no-break spaces that web pages and spreadsheets put inside values with ordinary
// spaces.
func plainSpaces(text string) string {
	text = strings.ReplaceAll(text, "\u00a0", " ")
	return strings.ReplaceAll(text, "\u202f", " ")
}

const (
	quoteMarks = "\"'`‘’“”„"

	hasQuotes   = "contains a quote, which only a shell would remove: want the value without quotes"
	hasComment  = "contains a comment, which only a shell would remove: want the comment on its own line"
	hasVariable = "contains a variable, which only a shell would expand: want the literal value"
)

var (
	shellComment    = regexp.MustCompile(`(^|[\s\pZ])#`)
	shellVariable   = regexp.MustCompile(`(\$[A-Za-z_{(]|%[A-Za-z_]{3}\w*%)`) // does not match escapes such as a%C3%A4
	leadingVariable = regexp.MustCompile(`^` + shellVariable.String())
	leadingQuote    = regexp.MustCompile(`^[` + quoteMarks + `]`)
)

// CheckLiteral rejects a value that contains unprocessed shell syntax: a leading quote or variable, or a
// trailing comment. 'docker run --env-file' passes all of these through unchanged.
func CheckLiteral(text string) error {
	text = Trim(text)
	switch {
	case leadingQuote.MatchString(text):
		return malformedf(hasQuotes)
	case shellComment.MatchString(text):
		return malformedf(hasComment)
	case leadingVariable.MatchString(text):
		return malformedf(hasVariable)
	default:
		return nil
	}
}
