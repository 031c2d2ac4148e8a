package org

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// The Compose file is edited as text to preserve the user's comments and layout.

const (
	rosterMount   = `"./.roster:/roster:ro"`
	rosterSetting = "GP_ROSTERFILE: /roster/roster.txt"

	serviceFormat = `
  %s:
    <<: *node
    env_file: [network.env, %[1]s.env]
    volumes: ["%[1]s:/data", ` + rosterMount + "]\n"
)

// editCompose mounts the roster in every node, and adds a service for each new member whose key is in the
// directory. If it doesn't recognize the file's layout, it returns the file unchanged.
func editCompose(original string, newMembers []newMember) (text string, recognized bool) {
	text, recognized = mountRoster(original)
	for _, n := range newMembers {
		if recognized && n.settings != "" {
			text, recognized = addService(text, n.name)
		}
	}
	if !recognized {
		return original, false
	}
	return text, true
}

const (
	defaultConnections = 100 // Postgres's default for max_connections
	ampleConnections   = 200 // as in the template
	nodeConnections    = 5   // a pool of four, and one that the server has yet to close
	spareConnections   = 20  // for superusers, migrate, backups and readers
)

var connectionLimit = regexp.MustCompile(`(?m)^[^#\n]*\bmax_connections=(\d+)`)

// connectionWarnings warns if a Compose file has more nodes than its database allows for.
func connectionWarnings(compose string) []string {
	allowed := defaultConnections
	if match := connectionLimit.FindStringSubmatch(compose); match != nil {
		allowed, _ = strconv.Atoi(match[1]) // only digits
	}
	nodes := strings.Count(compose, "<<: *node")
	needed := nodes*nodeConnections + spareConnections
	if needed <= allowed {
		return nil
	}
	return []string{fmt.Sprintf(`the %d nodes in %s may run out of database connections. Give its db service `+
		`'command: ["-c", "max_connections=%d"]' or a higher limit, and run 'docker compose up -d db'`,
		nodes, composeFile, max(needed, ampleConnections))}
}

// mountRoster adds the roster volume and GP_ROSTERFILE to a Compose file written by release 64e38eb.
func mountRoster(text string) (edited string, recognized bool) {
	if mountsRoster(text) {
		return text, true
	}
	const (
		nodes     = `  environment: {GP_APIADDR: "0.0.0.0:9000"`
		bootstrap = "    env_file: [network.env, bootstrap.env]\n"
	)
	// A service's own environment block would override the shared one.
	hasOneEnvironment := strings.Count(text, "environment:") == 1
	text = strings.Replace(text, nodes, nodes+", "+rosterSetting, 1)
	text = strings.Replace(text, bootstrap, bootstrap+"    environment: {"+rosterSetting+"}\n", 1)
	text = strings.ReplaceAll(text, `:/data"]`, `:/data", `+rosterMount+"]")
	allMount := strings.Count(text, rosterMount) == strings.Count(text, networkFile)
	return text, hasOneEnvironment && allMount && strings.Count(text, rosterSetting) == 2
}

func mountsRoster(compose string) bool { return strings.Contains(compose, "./.roster") }

func addService(text, name string) (edited string, recognized bool) {
	if strings.Contains(text, "\n  "+name+":") { // left over from a canceled change
		return text, strings.Contains(text, envFile(name))
	}
	text, hasServices := appendToSection(text, "services", fmt.Sprintf(serviceFormat, name))
	text, hasVolumes := appendToSection(text, "volumes", "  "+name+":\n")
	return text, hasServices && hasVolumes && strings.Contains(text, ": &node\n")
}

// appendToSection appends lines to a top-level mapping whose keys are indented by two spaces.
func appendToSection(text, section, lines string) (edited string, found bool) {
	const (
		comments  = `(?: *(?:#.*)?\n)*`
		firstKey  = comments + `  \w.*\n`
		laterLine = comments + ` +\S.*\n`
	)
	text = withLineBreak(text)
	mapping := regexp.MustCompile(`(?m)^` + section + `:` + firstKey + `(?:` + laterLine + `)*`)
	span := mapping.FindStringIndex(text)
	if span == nil {
		return text, false
	}
	return text[:span[1]] + lines + text[span[1]:], true
}

func withLineBreak(text string) string { return strings.TrimSuffix(text, "\n") + "\n" }
