package docs_test

import (
	"maps"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// These tests compare the service files of the relay, the mirror and the watcher with a node's.
// services.sh runs them.

const nodeUnit = "deploy/systemd/gossip-price.service"

func unitOf(kind string) string { return "deploy/systemd/gossip-price-" + kind + "@.service" }

// unitDirectives returns the values of each directive in a systemd unit.
func unitDirectives(t *testing.T, file string) map[string][]string {
	t.Helper()
	directives := map[string][]string{}
	for _, match := range regexp.MustCompile(`(?m)^(\w+)=(.*)$`).FindAllStringSubmatch(read(t, file), -1) {
		directives[match[1]] = append(directives[match[1]], match[2])
	}
	return directives
}

func composeService(t *testing.T, file, name string) map[string]any {
	t.Helper()
	var project struct{ Services map[string]map[string]any }
	if err := yaml.Unmarshal([]byte(read(t, file)), &project); err != nil {
		t.Fatalf("parse %s: %v", file, err)
	}
	return project.Services[name]
}

// wantSameAsNode compares all of a service's settings with a node's, except those in own.
func wantSameAsNode[V any](t *testing.T, file string, service, node map[string]V, own ...string) {
	t.Helper()
	all := maps.Clone(node)
	maps.Copy(all, service)
	for name := range all {
		if !slices.Contains(own, name) && !reflect.DeepEqual(service[name], node[name]) {
			t.Errorf("%s sets %s to %v, want %v as for a node", file, name, service[name], node[name])
		}
	}
}

func TestServiceUnitsAreHardenedLikeNode(t *testing.T) {
	t.Parallel()
	for _, file := range []string{unitOf("relay"), unitOf("mirror"), unitOf("watch")} {
		wantSameAsNode(t, file, unitDirectives(t, file), unitDirectives(t, nodeUnit),
			"Description", "User", "ExecStart", "EnvironmentFile", "Environment", "WorkingDirectory", "StateDirectory")
	}
}

// On a shared machine, a common user or state directory would expose one service's key to another.
func TestUnitsShareNoUserOrStateDirectory(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"User", "StateDirectory"} {
		usedBy := map[string]string{"": "a unit without it", "root": "root"}
		for _, file := range []string{nodeUnit, unitOf("relay"), unitOf("mirror"), unitOf("watch")} {
			value, _, _ := strings.Cut(strings.Join(unitDirectives(t, file)[name], ""), "/")
			if other, used := usedBy[value]; used {
				t.Errorf("%s has the same %s (%q) as %s, want its own", file, name, value, other)
			}
			usedBy[value] = file
		}
	}
}

func TestServiceContainersAreHardenedLikeNode(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"relay", "mirror", "watch"} {
		file := path.Join("deploy/compose", kind+".yaml")
		wantSameAsNode(t, file, composeService(t, file, kind), composeService(t, "docker-compose.yaml", "node1"),
			"command", "env_file", "environment", "ports", "volumes", "depends_on", "healthcheck", "mem_limit")
		wantLines(t, withoutComments(t, file),
			`mem_limit: \$\{\w+_MEMORY:-\d+[mg]\}`,
			`ports: \["\$\{GP_APIADDR:-127\.0\.0\.1:\d+\}:9000"\]`,
			`- \./network:/network:ro`,
		)
	}
}
