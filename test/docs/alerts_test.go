package docs_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const alertmanagerFile = "deploy/alertmanager/alertmanager.yml"

// alert has the fields of a rule by their names, whatever their depth.
type alert map[string]string

func readAlerts(t *testing.T) (alerts []alert) {
	t.Helper()
	unfolded := regexp.MustCompile(`(?: >-)?\n {12}`).ReplaceAllString(read(t, alertsFile), " ")
	field := regexp.MustCompile(`(?m)^ +(?:- )?(\w+): (?:'(.*)'|(.*))$`)
	for _, m := range field.FindAllStringSubmatch(unfolded, -1) {
		if m[1] == "alert" {
			alerts = append(alerts, alert{})
		}
		if len(alerts) > 0 {
			alerts[len(alerts)-1][m[1]] = strings.ReplaceAll(m[2], "''", "'") + m[3]
		}
	}
	if len(alerts) < 30 {
		t.Fatalf("read %d alerts", len(alerts))
	}
	return alerts
}

func (a alert) severity() string {
	return strings.TrimSuffix(strings.TrimPrefix(a["labels"], "{severity: "), "}")
}

// action returns what to do, with a word in place of the template that names the instance.
func (a alert) action() string {
	instance := regexp.MustCompile(`{{ \$labels.instance }}|{{ range .*?{{ \.Labels.instance }}{{ end }}`)
	return instance.ReplaceAllString(a["action"], "INSTANCE")
}

// TestAlerts: each alert is whole, names an instance, has a unit test, and links to its own paragraph.
func TestAlerts(t *testing.T) {
	t.Parallel()
	tests := read(t, alertTestsFile) + read(t, outageTestsFile)
	var paragraphs strings.Builder
	for _, a := range readAlerts(t) {
		name := a["alert"]
		if a["summary"] == "" || a["description"] == "" ||
			!slices.Contains([]string{"critical", "warning", "info"}, a.severity()) {
			t.Errorf("%v lacks something", a)
		}
		if !strings.HasSuffix(a["runbook_url"], "/docs/alerts.md#"+strings.ToLower(name)) {
			t.Errorf("%s links to %s", name, a["runbook_url"])
		}
		hasInstance := name != "NoTargets" && name != "TargetsLost"
		if hasInstance != strings.Contains(a.action(), "INSTANCE") {
			t.Errorf("the action of %s must name the instance if there is one: %s", name, a.action())
		}
		asked := `alertname="` + name + `", alertstate="firing"}\)'\n\s+eval_time: \w+\n\s*`
		if !regexp.MustCompile(asked + `exp_samples:`).MatchString(tests) {
			t.Errorf("no unit test has %s fire", name)
		}
		if !regexp.MustCompile(asked + `(- |\z)`).MatchString(tests) {
			t.Errorf("no unit test has %s stay silent", name)
		}
		fmt.Fprintf(&paragraphs, "### %s\n\n*%s.* %s\n\n", name, a.severity(), a["description"])
		if a.severity() == "critical" {
			paragraphs.WriteString(a.action() + "\n\n")
		}
	}
	section(t, "alerts", paragraphs.String())
}

// TestInhibitedAlertsExist: Alertmanager takes any name, so a wrong one would inhibit nothing.
func TestInhibitedAlertsExist(t *testing.T) {
	t.Parallel()
	alerts := readAlerts(t)
	matcher := regexp.MustCompile(`alertname =~? "?([\w|]+)`)
	matchers := matcher.FindAllStringSubmatch(read(t, alertmanagerFile), -1)
	if len(matchers) < 10 {
		t.Errorf("read %d matchers", len(matchers))
	}
	for _, m := range matchers {
		for name := range strings.SplitSeq(m[1], "|") {
			if !slices.ContainsFunc(alerts, func(a alert) bool { return a["alert"] == name }) {
				t.Errorf("%s names %s, which is no alert", alertmanagerFile, name)
			}
		}
	}
}
