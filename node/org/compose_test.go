package org_test

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/node/org"
)

func TestAddingNodeWarnsIfConnectionsRunShort(t *testing.T) {
	t.Parallel()
	const generated = `command: ["-c", "max_connections=200"]`
	for name, c := range map[string]struct {
		nodes   int // after the change
		command string
		warning string
	}{
		"as generated":      {org.MaxNodes, generated, ""},
		"default suffices":  {16, "", ""},
		"default too low":   {17, "", "max_connections=200"},
		"commented out":     {17, "# " + generated, "max_connections=200"},
		"own limit too low": {5, "command: -c max_connections=30", "max_connections=200"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := newOrg(t, c.nodes-1).Dir
			replace(t, dir, "docker-compose.yaml", generated, c.command)
			warnings := strings.Join(change(t, dir, request("newcomer", "", 0)).Warnings, "\n")
			if !strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" {
				t.Errorf("warnings = %q, want %q", warnings, c.warning)
			}
		})
	}
}
