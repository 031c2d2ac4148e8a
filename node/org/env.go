package org

import (
	"regexp"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/input"
)

// installedRoster is where docs/operations.md puts the roster on a node's machine.
const installedRoster = "/etc/gossip-price/roster.txt"

// assignment matches a variable of an env file. Its groups are the name, and the value with its quotes. A
// value in quotes may have several lines.
var assignment = regexp.MustCompile(`(?m)^[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=` +
	`([ \t]*'[^']*'|[ \t]*"[^"]*"|.*?);?(?:[ \t]+#.*)?[ \t]*$`)

// parseEnv returns the variables of an env file. As in a shell, the last line of a name counts.
func parseEnv(text string) map[string]string {
	variables := map[string]string{}
	for _, match := range assignment.FindAllStringSubmatch(text, -1) {
		variables[match[1]] = unquoteEnv(match[2])
	}
	return variables
}

// unquoteEnv returns a value as a node gets and trims it.
func unquoteEnv(value string) string {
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

// quoteEnv quotes a value only if a shell needs that, because `docker run --env-file` keeps the quotes.
func quoteEnv(value string) string {
	if !strings.ContainsAny(value, " \t'\"\\$`;&|<>()#") {
		return value
	}
	return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
}

// pointSettingsToRoster replaces the list of members in network.env, which a change makes wrong. The compose
// file and local.sh name their own path in GP_ROSTERFILE.
func pointSettingsToRoster(settings string) string {
	return assignment.ReplaceAllStringFunc(settings, func(line string) string {
		match := assignment.FindStringSubmatch(line)
		value := unquoteEnv(match[2])
		if match[1] != "GP_SIGNERS" || value == "" || !roster.IsList(value) {
			return line
		}
		return strings.Replace(line, match[2], installedRoster, 1)
	})
}

// pointScriptToRoster gives local.sh of the first release the line by which its nodes follow the roster.
func pointScriptToRoster(script string) string {
	if namesRoster(script) {
		return script
	}
	return strings.Replace(script, "\nGP_DATADIR=", "\n"+scriptSetting+"\nGP_DATADIR=", 1)
}

const scriptSetting = "GP_ROSTERFILE=$PWD/roster.txt"

func namesRoster(script string) bool { return strings.Contains(script, "GP_ROSTERFILE=") }
