package docs_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const alertmanagerFile = "deploy/alertmanager/alertmanager.yml"

// alert holds the fields of an alerting rule by name, ignoring their nesting.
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
		t.Fatalf("parsed %d alerts, want at least 30", len(alerts))
	}
	return alerts
}

func (a alert) severity() string {
	return strings.TrimSuffix(strings.TrimPrefix(a["labels"], "{severity: "), "}")
}

// action returns the alert's action, with INSTANCE in place of the template that names the instance.
func (a alert) action() string {
	instance := regexp.MustCompile(`{{ \$labels.instance }}|{{ range .*?{{ \.Labels.instance }}{{ end }}`)
	return instance.ReplaceAllString(a["action"], "INSTANCE")
}

// Each alert must have all its fields, name the instance, and have unit tests in which it fires and stays silent.
func TestEveryAlertIsDocumentedAndTested(t *testing.T) {
	t.Parallel()
	tests := read(t, alertTestsFile) + read(t, outageTestsFile)
	for _, a := range readAlerts(t) {
		name := a["alert"]
		if a["summary"] == "" || a["description"] == "" || a["action"] == "" ||
			!slices.Contains([]string{"critical", "warning", "info"}, a.severity()) {
			t.Errorf("alert = %v, want a summary, a description, an action and a valid severity", a)
		}
		hasInstance := name != "NoTargets" && name != "TargetsLost"
		if hasInstance != strings.Contains(a.action(), "INSTANCE") {
			t.Errorf("the action of %s must name the instance if there is one: %s", name, a.action())
		}
		query := `alertname="` + name + `", alertstate="firing"}\)'\n\s+eval_time: \w+\n\s*`
		if !regexp.MustCompile(query + `exp_samples:`).MatchString(tests) {
			t.Errorf("no unit test checks that %s fires", name)
		}
		if !regexp.MustCompile(query + `(- |\z)`).MatchString(tests) {
			t.Errorf("no unit test checks that %s stays silent", name)
		}
	}
}

// Each alert links to its entry in the runbook. A critical alert's entry includes the action. Those of the other alerts
// would make the page too long, and are in their notifications.
func TestRunbookHasEveryAlertAndEveryCriticalAction(t *testing.T) {
	t.Parallel()
	const runbook = "https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md"
	var entries strings.Builder
	for _, a := range readAlerts(t) {
		name := a["alert"]
		if want := runbook + "#" + strings.ToLower(name); a["runbook_url"] != want {
			t.Errorf("%s links to %s, want %s", name, a["runbook_url"], want)
		}
		entry := fmt.Sprintf("### %s\n\n*%s.* %s\n\n", name, a.severity(), a["description"])
		if a.severity() == "critical" {
			entry += a.action() + "\n\n"
		}
		if strings.Contains(entry, "{{") {
			t.Errorf("the entry of %s has a Prometheus template, want only text and INSTANCE:\n%s", name, entry)
		}
		entries.WriteString(entry)
	}
	section(t, "alerts", entries.String())
}

// Alertmanager accepts any name, so a misspelled one would silently inhibit nothing.
func TestInhibitedAlertsExist(t *testing.T) {
	t.Parallel()
	alerts := readAlerts(t)
	matcher := regexp.MustCompile(`alertname =~? "?([\w|]+)`)
	matchers := matcher.FindAllStringSubmatch(read(t, alertmanagerFile), -1)
	if len(matchers) < 10 {
		t.Errorf("parsed %d matchers, want at least 10", len(matchers))
	}
	for _, m := range matchers {
		for name := range strings.SplitSeq(m[1], "|") {
			if !slices.ContainsFunc(alerts, func(a alert) bool { return a["alert"] == name }) {
				t.Errorf("%s names %s, which is not a defined alert", alertmanagerFile, name)
			}
		}
	}
}
