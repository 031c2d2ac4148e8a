// Package envfile parses and edits env files, and never expands a variable. It may use the rules for input and for shell
// quoting, but no network or disk.
package envfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/internal/shell"
)

// assignment matches a variable in an env file. The submatches are the name and the value, including any
// quotes. A quoted value may span lines.
var assignment = regexp.MustCompile(`(?m)^[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=` +
	`([ \t]*'[^']*'|[ \t]*"[^"]*"|.*?);?(?:[ \t]+#.*)?[ \t]*$`)

// Parse returns the variables in an env file. As in a shell, the last assignment wins.
func Parse(text string) map[string]string {
	variables := map[string]string{}
	for _, match := range assignment.FindAllStringSubmatch(text, -1) {
		variables[match[1]] = unquote(match[2])
	}
	return variables
}

// ParsePlain is the strict form of Parse, for lines from another party or from flags. It accepts only comments and
// NAME=VALUE, and takes each value literally. Errors quote no value, which may be a secret.
func ParsePlain(lines []string) (map[string]string, error) {
	variables := map[string]string{}
	for _, line := range WithoutComments(lines) {
		name, value, _ := strings.Cut(line, "=")
		if _, isBareName := Parse(line)[name]; !isBareName || strings.Contains(line, "\n") {
			return nil, fmt.Errorf("the setting that starts with %.12q is not in the form NAME=VALUE", line)
		}
		variables[name] = value
	}
	return variables, nil
}

// WithoutComments returns the lines that are neither blank nor a comment, trimmed.
func WithoutComments(lines []string) (content []string) {
	for _, line := range lines {
		if line = input.Trim(line); line != "" && !strings.HasPrefix(line, "#") {
			content = append(content, line)
		}
	}
	return content
}

// Set replaces the value that a variable has in an env file, or appends the variable. The rest stays as it is.
func Set(text, name, value string) string {
	for _, at := range slices.Backward(assignment.FindAllStringSubmatchIndex(text, -1)) {
		if text[at[2]:at[3]] == name {
			return text[:at[4]] + Quote(value) + text[at[5]:]
		}
	}
	return strings.TrimRight(text, "\n") + "\n" + name + "=" + Quote(value) + "\n"
}

// unquote returns a value as a node would see it: unquoted and trimmed.
func unquote(value string) string {
	value = input.Trim(value)
	for _, mark := range []string{`'`, `"`} {
		inner, opens := strings.CutPrefix(value, mark)
		inner, closes := strings.CutSuffix(inner, mark)
		if opens && closes {
			return input.Trim(strings.ReplaceAll(inner, `'\''`, "'"))
		}
	}
	return value
}

// Quote quotes a value only if a shell requires it, because `docker run --env-file` doesn't strip quotes.
func Quote(value string) string {
	if !strings.ContainsAny(value, " \t'\"\\$`;&|<>()#") {
		return value
	}
	return shell.Quote(value)
}
