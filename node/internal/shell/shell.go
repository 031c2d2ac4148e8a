// Package shell quotes text for a POSIX shell, in env files and in commands that users copy and paste. It may use
// only the standard library, and runs no command.
package shell

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w/.:-]+$`)

// Quote returns s as a single shell word. It leaves an ordinary name, path or address without quotes.
func Quote(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
