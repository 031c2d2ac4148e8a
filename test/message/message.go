// Package message lets tests check the facts in a message for people without depending on its wording.
package message

import (
	"regexp"
	"strings"
)

// Mentions reports whether text contains facts, in which "…" matches any text within a line.
func Mentions(text, facts string) bool {
	return regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(facts), "…", ".*")).MatchString(text)
}
