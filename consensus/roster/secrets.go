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
	mayHavePassword := strings.Contains(word, "@") || strings.Contains(word, "://")
	if mayHavePassword || !utf8.ValidString(word) { // a key may be binary
		return hidden
	}
	return fmt.Sprintf("%.80q", HideKeys(word))
}

// quoteWord is quote for a word that may be a variable of an env file. It hides a value that is no time.
func quoteWord(word string) string {
	name, value, hasValue := strings.Cut(word, "=")
	if hasValue && !isTime(value) {
		return quote(name + "=" + hidden)
	}
	return quote(word)
}
