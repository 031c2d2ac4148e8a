package org

import (
	"fmt"
	"regexp"
	"strings"
)

// The compose file is edited as text, so that people's comments and layout stay.

const (
	rosterMount   = `"./.roster:/roster:ro"`
	rosterSetting = "GP_ROSTERFILE: /roster/roster.txt"

	serviceFormat = `
  %s:
    <<: *node
    env_file: [network.env, %[1]s.env]
    volumes: ["%[1]s:/data", ` + rosterMount + "]\n"
)

// editCompose returns a compose file whose nodes follow the roster, with a service for each newcomer that has
// its key here. A file whose form it does not recognise is returned as it is.
func editCompose(original string, newcomers []newcomer) (text string, recognised bool) {
	text, recognised = mountRoster(original)
	for _, n := range newcomers {
		if recognised && n.settings != "" {
			text, recognised = addService(text, n.name)
		}
	}
	if !recognised {
		return original, false
	}
	return text, true
}

// mountRoster gives the compose file of the first release the lines by which its nodes follow the roster.
func mountRoster(text string) (edited string, recognised bool) {
	if mountsRoster(text) {
		return text, true
	}
	const (
		nodes     = `  environment: {GP_APIADDR: "0.0.0.0:9000"`
		bootstrap = "    env_file: [network.env, bootstrap.env]\n"
	)
	// A service's own environment would hide the shared one.
	hasOneEnvironment := strings.Count(text, "environment:") == 1
	text = strings.Replace(text, nodes, nodes+", "+rosterSetting, 1)
	text = strings.Replace(text, bootstrap, bootstrap+"    environment: {"+rosterSetting+"}\n", 1)
	text = strings.ReplaceAll(text, `:/data"]`, `:/data", `+rosterMount+"]")
	allMount := strings.Count(text, rosterMount) == strings.Count(text, networkFile)
	return text, hasOneEnvironment && allMount && strings.Count(text, rosterSetting) == 2
}

func mountsRoster(compose string) bool { return strings.Contains(compose, "./.roster") }

func addService(text, name string) (edited string, recognised bool) {
	if strings.Contains(text, "\n  "+name+":") { // a cancelled change leaves its service
		return text, strings.Contains(text, envFile(name))
	}
	text, hasServices := appendToSection(text, "services", fmt.Sprintf(serviceFormat, name))
	text, hasVolumes := appendToSection(text, "volumes", "  "+name+":\n")
	return text, hasServices && hasVolumes && strings.Contains(text, ": &node\n")
}

// appendToSection adds lines to a top-level mapping whose keys are indented by two blanks.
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
