package org_test

import (
	"strings"
	"testing"
)

const largeCommand = `    command: ["-c", "max_connections=200"]` + "\n"

func TestOnlyLargeNetworksRaiseMaxConnections(t *testing.T) {
	t.Parallel()
	for nodes, command := range map[int]string{4: "", 16: "", 17: largeCommand, 31: largeCommand} {
		wantText(t, read(t, newOrg(t, nodes).Dir)["docker-compose.yaml"], "\n  db:\n"+command+"    image:")
	}
}

// Each case adds a 17th node, which needs more connections than Postgres allows by default.
func TestAddedNodeGetsDatabaseConnections(t *testing.T) {
	t.Parallel()
	const (
		restart = "docker-compose up -d db"
		comment = "    # command: -c max_connections=500\n"
		higher  = "    command: -c max_connections=500\n"
		custom  = "\n    command: -c jit=off\n"
	)
	for name, c := range map[string]struct{ before, after, warning string }{
		"as generated":   {"", largeCommand, restart},
		"comment":        {comment, largeCommand + comment, restart},
		"lower limit":    {strings.Replace(largeCommand, "200", "90", 1), largeCommand, restart},
		"higher limit":   {higher, higher, ""},
		"custom command": {custom, custom, "max_connections=200"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := newOrg(t, 16).Dir
			replace(t, dir, "docker-compose.yaml", "services:\n  db:\n", "services:\n  db:\n"+c.before)
			warnings := strings.Join(change(t, dir, request("node17", "", 0)).Warnings, "\n")
			wantText(t, read(t, dir)["docker-compose.yaml"], "\n  db:\n"+c.after+"    image:")
			if !strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" {
				t.Errorf("warnings = %q, want %q", warnings, c.warning)
			}
		})
	}
}
