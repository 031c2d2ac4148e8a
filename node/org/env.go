package org

import (
	"regexp"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/internal/shell"
)

// installedRoster is the roster's path on a node's machine, as in docs/guides/deploy.md.
const installedRoster = "/etc/gossip-price/roster.txt"

// assignment matches a variable in an env file. The submatches are the name and the value, including any
// quotes. A quoted value may span lines.
var assignment = regexp.MustCompile(`(?m)^[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=` +
	`([ \t]*'[^']*'|[ \t]*"[^"]*"|.*?);?(?:[ \t]+#.*)?[ \t]*$`)

// parseEnv returns the variables in an env file. As in a shell, the last assignment wins.
func parseEnv(text string) map[string]string {
	variables := map[string]string{}
	for _, match := range assignment.FindAllStringSubmatch(text, -1) {
		variables[match[1]] = unquoteEnv(match[2])
	}
	return variables
}

// unquoteEnv returns a value as a node would see it: unquoted and trimmed.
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

// quoteEnv quotes a value only if a shell requires it, because `docker run --env-file` doesn't strip quotes.
func quoteEnv(value string) string {
	if !strings.ContainsAny(value, " \t'\"\\$`;&|<>()#") {
		return value
	}
	return shell.Quote(value)
}

// pointSettingsToRoster replaces the GP_SIGNERS address list in network.env, which a change makes stale, with
// the roster's path. The Compose file and local.sh set their own path in GP_ROSTERFILE.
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

// pointScriptToRoster adds GP_ROSTERFILE to a local.sh written by release 64e38eb.
func pointScriptToRoster(script string) string {
	if setsRosterFile(script) {
		return script
	}
	return strings.Replace(script, "\nGP_DATADIR=", "\n"+scriptSetting+"\nGP_DATADIR=", 1)
}

const scriptSetting = "GP_ROSTERFILE=$PWD/roster.txt"

func setsRosterFile(script string) bool { return strings.Contains(script, "GP_ROSTERFILE=") }
