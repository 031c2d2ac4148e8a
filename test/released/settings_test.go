package released_test

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestDefaultSettingsKeepTheirValues(t *testing.T) {
	t.Parallel()
	checkSettings(t, "", nil, latest.recordedSettings(t, "settings.json", nil))
}

func TestOrgEnvFilesKeepTheirValues(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r release) {
		settings := environment(t, r.path("org"), "network.env", "node1.env")
		checkSettings(t, "", settings, r.recordedSettings(t, "org-settings.json", settings))
	})
}

// recordedSettings returns the recorded output of "config --json" for the given settings. For an older release it
// leaves out the defaults, which aren't stored data.
func (r release) recordedSettings(t *testing.T, file string, settings []string) map[string]string {
	t.Helper()
	values := stringMap(t, r.read(t, file))
	if r != latest {
		maps.DeleteFunc(values, func(name, _ string) bool {
			return !slices.ContainsFunc(settings, func(line string) bool { return strings.HasPrefix(line, name+"=") })
		})
	}
	if len(values) < 5 {
		t.Fatalf("%s has the settings %q, want at least 5", file, values)
	}
	return values
}

// checkSettings checks that today's "config --json" prints the wanted values in dir. It may print more.
func checkSettings(t *testing.T, dir string, settings []string, want map[string]string) {
	t.Helper()
	got := currentSettings(t, dir, settings)
	for name, value := range want {
		if current, found := got[name]; current != value || !found {
			t.Errorf("%s = %q (found: %t), want %q", name, current, found, value)
		}
	}
}

// checkRejected checks that today's doctor rejects the settings in dir, with a message that has the given facts.
func checkRejected(t *testing.T, dir string, settings []string, facts ...string) {
	t.Helper()
	check := doctor(t, currentProgram(t), dir, settings)["settings"]
	for _, fact := range facts {
		if check.State != "failing" || !strings.Contains(check.Detail, fact) {
			t.Errorf("settings check = %+v, want a failure that mentions %q", check, fact)
		}
	}
}

// currentSettings returns what today's "config --json" prints in dir.
func currentSettings(t *testing.T, dir string, settings []string) map[string]string {
	t.Helper()
	return stringMap(t, []byte(mustRun(t, currentProgram(t), dir, settings, "config", "--json")))
}

// stringMap parses a JSON object whose values are strings.
func stringMap(t *testing.T, text []byte) (values map[string]string) {
	t.Helper()
	if err := json.Unmarshal(text, &values); err != nil || len(values) == 0 {
		t.Fatalf("got %s (error: %v), want a JSON object of strings", text, err)
	}
	return values
}
