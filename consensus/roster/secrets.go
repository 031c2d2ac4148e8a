package roster

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

const hidden = "(hidden)"

// HideKeys returns a text without anything that may be a private key: 48 hex digits or more in a row. An
// address stays, even with a few digits too many. Use it for errors that repeat what was given as an address.
func HideKeys(text string) string {
	return regexp.MustCompile(`[0-9a-fA-F]{48,}`).ReplaceAllString(text, "(hidden: it may be a private key)")
}

// quote returns a word for an error. Errors reach the log and the API, and the file may be one with secrets.
func quote(word string) string {
	if !utf8.ValidString(word) || strings.Contains(word, "@") { // a binary key, or a URL with a password
		return hidden
	}
	return fmt.Sprintf("%.80q", HideKeys(word))
}

// quoteFirst is quote for the first word of a line. In an env file that is a variable with its value.
func quoteFirst(word string) string {
	name, _, hasValue := strings.Cut(word, "=")
	if hasValue {
		return quote(name + "=" + hidden)
	}
	return quote(word)
}
