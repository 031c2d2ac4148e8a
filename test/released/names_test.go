package released_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// monitoringNames lists the metrics, health checks and alerts that dashboards and alert routes refer to. Unlike
// a node's recorded /metrics, it covers relays, mirrors and doctor. read returns a file of the repository.
func monitoringNames(read func(path string) string) (names []string) {
	add := func(kind, pattern, text string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			names = append(names, kind+" "+strings.Join(match[1:], " "))
		}
	}
	const checkRow = "(?m)^\\| `(\\w+)` \\| (?:warning|failing) \\|"
	nodeChecks, mirrorChecks, _ := strings.Cut(read("docs/reference/checks.md"), "<!-- end checks -->")
	add("metric", "(?m)^\\| `(gossip_price_\\w+)` \\| (\\w+) \\|", read("docs/reference/metrics.md"))
	add("check", checkRow, nodeChecks)
	add("mirror check", checkRow, mirrorChecks)
	add("alert", `(?m)^ +- alert: (\w+)$`, read("deploy/prometheus/alerts.yml"))
	return names
}

func TestMonitoringNamesRemain(t *testing.T) {
	t.Parallel()
	today := monitoringNames(func(path string) string { return readFile(t, root, path) })
	released := strings.Split(strings.TrimSpace(string(latest.read(t, "monitoring.txt"))), "\n")
	if gone := slices.DeleteFunc(released, func(name string) bool { return slices.Contains(today, name) }); len(gone) > 0 {
		t.Errorf("want every released name in docs/reference and alerts.yml, but these are missing:\n%s",
			strings.Join(gone, "\n"))
	}
}
