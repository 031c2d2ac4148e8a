package org

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	serviceFormat = `
  %s:
    <<: *node
    env_file: [network.env, %[1]s.env]
    volumes: ["%[1]s:/data", "./.roster:/roster:ro"]
`
	defaultConnections = 100 // Postgres's default for max_connections
	ampleConnections   = 200 // as in the template
	nodeConnections    = 5   // a pool of four, and one that the server has yet to close
	spareConnections   = 20  // for superusers, migrate, backups and readers
)

// composeSpec is what a change needs to know about a Compose file.
type composeSpec struct {
	Services map[string]struct { // each field is a string or a list
		Command any `yaml:"command"`
		EnvFile any `yaml:"env_file"`
	}
	Volumes map[string]any
}

func parseCompose(text string) (spec composeSpec, isValid bool) {
	err := yaml.Unmarshal([]byte(text), &spec)
	return spec, err == nil
}

// loads reports whether a service loads an env file.
func (s composeSpec) loads(service, file string) bool {
	return strings.Contains(fmt.Sprint(s.Services[service].EnvFile), file)
}

func (s composeSpec) hasVolume(name string) bool {
	_, found := s.Volumes[name]
	return found
}

// addServices returns a Compose file with a service and a volume for each member whose key is in the directory. If that
// fails, it leaves the file as it is, and warns.
func addServices(original string, joining []Member) (text string, warnings []string) {
	text = original
	for _, m := range joining {
		if m.File == "" || original == "" {
			continue
		}
		before, _ := parseCompose(text) // a canceled change leaves its service and its volume
		if !before.loads(m.Name, m.File) {
			text = appendToSection(text, "services", fmt.Sprintf(serviceFormat, m.Name))
		}
		if !before.hasVolume(m.Name) {
			text = appendToSection(text, "volumes", "  "+m.Name+":\n")
		}
		if after, isValid := parseCompose(text); !isValid || !after.loads(m.Name, m.File) || !after.hasVolume(m.Name) {
			return original, []string{composeFile + " has been customized and was not updated. " +
				"To run a new node from this directory, give it a service and a volume like those of the others"}
		}
	}
	spec, _ := parseCompose(text)
	return text, spec.connectionWarnings()
}

// appendToSection inserts lines at the end of a top-level mapping, if there is one. The parser
// only finds the place, because encoding the file again would lose the user's layout.
func appendToSection(text, section, addition string) string {
	var file yaml.Node
	if yaml.Unmarshal([]byte(text), &file) != nil || len(file.Content) == 0 {
		return text
	}
	lines := slices.Collect(strings.Lines(strings.TrimSuffix(text, "\n") + "\n"))
	end := len(lines)
	keysAndValues := file.Content[0].Content
	for i := len(keysAndValues) - 2; i >= 0; i -= 2 {
		key := keysAndValues[i]
		if key.Value != section {
			end = min(end, key.Line-1)
			continue
		}
		for end > key.Line && isBlankOrComment(lines[end-1]) { // those belong to what follows
			end--
		}
		return strings.Join(slices.Insert(lines, end, addition), "")
	}
	return text
}

func isBlankOrComment(line string) bool { return strings.TrimSpace(line) == "" || line[0] == '#' }

// connectionWarnings warns if there are more nodes than the database allows for.
func (s composeSpec) connectionWarnings() []string {
	allowed, nodes := defaultConnections, 0
	for name, service := range s.Services {
		if _, limit, found := strings.Cut(fmt.Sprint(service.Command), "max_connections="); found {
			_, _ = fmt.Sscanf(limit, "%d", &allowed) // a variable leaves the default
		}
		if name != "bootstrap" && s.loads(name, networkFile) {
			nodes++
		}
	}
	needed := nodes*nodeConnections + spareConnections
	if needed <= allowed {
		return nil
	}
	return []string{fmt.Sprintf(`the %d nodes in %s may run out of database connections. Give its db service `+
		`'command: ["-c", "max_connections=%d"]' or a higher limit, and run 'docker compose up -d db'`,
		nodes, composeFile, max(needed, ampleConnections))}
}
