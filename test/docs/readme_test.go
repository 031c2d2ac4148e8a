package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
)

// The README's table of basic settings is written by hand, so that its descriptions can be short.
func TestReadmeGivesTheRealDefaults(t *testing.T) {
	t.Parallel()
	defaults := map[string]string{}
	for _, s := range config.Settings() {
		defaults[s.Name] = code(s.Default)
	}
	rows := regexp.MustCompile("(?m)^\\| `(GP_\\w+)` \\|([^|]*)\\|").FindAllStringSubmatch(read(t, "README.md"), -1)
	if len(rows) == 0 {
		t.Fatal("found no table of settings in README.md, want one")
	}
	for _, row := range rows {
		name, got := row[1], strings.TrimSpace(row[2])
		if want, exists := defaults[name]; !exists {
			t.Errorf("README.md lists %s, which is not a setting", name)
		} else if got != want {
			t.Errorf("README.md gives %s the default %q, want %q", name, got, want)
		}
	}
}

// Only directories with code count, because a checkout may also contain build output.
func TestReadmeListsEveryTopLevelDirectory(t *testing.T) {
	t.Parallel()
	readme, reported := read(t, "README.md"), map[string]bool{}
	for _, file := range sourceFiles(t) {
		directory, _, isNested := strings.Cut(file, "/")
		isCode := strings.HasSuffix(file, ".go") || strings.HasSuffix(file, ".sh")
		if !isNested || !isCode || strings.HasPrefix(directory, ".") || reported[directory] {
			continue
		}
		if !strings.Contains(readme, "\n* "+code(directory+"/")) {
			t.Errorf("the repository layout in README.md has no line for %s", directory)
			reported[directory] = true
		}
	}
}
