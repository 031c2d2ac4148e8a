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

// editCompose mounts the roster in every node, adds a service for each new member whose key is in the directory,
// and allows enough database connections. If it doesn't recognize the file's layout, it returns the file unchanged.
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
	return allowConnections(text), true
}

const (
	defaultConnections = 100 // Postgres's default for max_connections
	nodeConnections    = 5   // a pool of four, and one that the server has yet to close
	spareConnections   = 20  // for superusers, migrate, backups and readers
)

// neededConnections returns the max_connections for a Compose file's nodes. It rounds up to a multiple of the
// default, because each change restarts Postgres.
func neededConnections(compose string) int {
	needed := strings.Count(compose, "<<: *node")*nodeConnections + spareConnections
	return (needed + defaultConnections - 1) / defaultConnections * defaultConnections
}

var (
	dbService       = regexp.MustCompile(`(?m)^  db:\n(?:(?: *(?:#.*)?\n)*    .*\n)+`)
	connectionLimit = regexp.MustCompile(`(?m)^([^#\n]*\bmax_connections=)(\d+)`)
)

// allowedConnections returns the max_connections of a Compose file's database.
func allowedConnections(compose string) int {
	match := connectionLimit.FindStringSubmatch(dbService.FindString(compose))
	if match == nil {
		return defaultConnections
	}
	allowed, _ := strconv.Atoi(match[2]) // only digits
	return allowed
}

// allowConnections raises the database's max_connections if its nodes need more. It doesn't add the setting to a
// custom command.
func allowConnections(text string) string {
	needed := neededConnections(text)
	if needed <= allowedConnections(text) {
		return text
	}
	db := dbService.FindString(text)
	edited := connectionLimit.ReplaceAllString(db, "${1}"+strconv.Itoa(needed))
	if !strings.Contains(db, "\n    command:") {
		edited = strings.Replace(db, "\n", fmt.Sprintf("\n    command: [\"-c\", \"max_connections=%d\"]\n", needed), 1)
	}
	return strings.Replace(text, db, edited, 1)
}

// connectionWarnings says what to do if an edit leaves the running database with too few connections.
func connectionWarnings(original, edited string) []string {
	switch needed := neededConnections(edited); {
	case needed <= allowedConnections(original):
		return nil
	case needed <= allowedConnections(edited):
		return []string{fmt.Sprintf("this change raises max_connections in %s to %d. If you use that file, run "+
			"'docker-compose up -d db' to restart Postgres before you start more nodes", composeFile, needed)}
	default:
		return []string{fmt.Sprintf("%s has been customized, so check that its nodes' Postgres server has "+
			"max_connections=%d or more", composeFile, needed)}
	}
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
