package org

import (
	"regexp"
	"strings"
)

// installedRoster is where docs/operations.md puts the roster on a node's machine.
const installedRoster = "/etc/gossip-price/roster.txt"

// parseEnv returns the variables of an env file. As in a shell, the last line of a name counts.
func parseEnv(text string) map[string]string {
	assignment := regexp.MustCompile(`^\s*(?:export\s+)?(\w+)=(?:'([^']*)'|"([^"]*)"|(.*?)(?:\s+#.*)?\s*$)`)
	variables := map[string]string{}
	for line := range strings.Lines(text) {
		if match := assignment.FindStringSubmatch(line); match != nil {
			variables[match[1]] = strings.TrimSpace(match[2] + match[3] + match[4])
		}
	}
	return variables
}

// quoteEnv quotes a value only if a shell needs that, because `docker run --env-file` keeps the quotes.
func quoteEnv(value string) string {
	if !strings.ContainsAny(value, " \t'\"\\$`;&|<>()#") {
		return value
	}
	return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
}

// isList reports whether a value of GP_SIGNERS is a list of addresses, and not a path.
func isList(signers string) bool {
	return signers == "" || strings.HasPrefix(strings.ToLower(signers), "0x")
}

// pointSettingsToRoster replaces the list of members in network.env, which a change makes wrong. The compose
// file and local.sh name their own path in GP_ROSTERFILE.
func pointSettingsToRoster(settings string) string {
	list := regexp.MustCompile(`(?mi)^([ \t]*(?:export +)?GP_SIGNERS=)['"]? *0x[0-9a-fx, ]*[0-9a-f,]( *['"])?`)
	return list.ReplaceAllString(settings, "${1}"+installedRoster)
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
