package docs_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	heading     = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// resolve checks that a file exists and, if anchor is not empty, that GitHub derives that anchor from a heading.
func resolve(t *testing.T, file, anchor string) error {
	t.Helper()
	if _, err := os.Stat(root + file); err != nil || anchor == "" {
		return err
	}
	for _, h := range heading.FindAllStringSubmatch(read(t, file), -1) {
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == anchor {
			return nil
		}
	}
	return fmt.Errorf("%s has no heading #%s", file, anchor)
}

// sourceFiles returns the code, scripts and configuration files, without recorded test data.
func sourceFiles(t *testing.T) (names []string) {
	t.Helper()
	kinds := regexp.MustCompile(`\.(go|sol|proto|hcl|sh|html|json|ya?ml|txt|env|example|service)$`)
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "node_modules", "testdata"}, entry.Name()):
			return filepath.SkipDir
		case entry.Type().IsRegular() && kinds.MatchString(path):
			names = append(names, strings.TrimPrefix(path, root))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// Every link between documents must resolve, and the index must link to every page of the manual.
func TestLinksResolveAndIndexIsComplete(t *testing.T) {
	t.Parallel()
	const index = "docs/README.md"
	link := regexp.MustCompile(`\]\(([^)\s]*)\)`)
	indexed := map[string]bool{index: true}
	for _, file := range documents(t) {
		for _, m := range link.FindAllStringSubmatch(read(t, file), -1) {
			if strings.Contains(m[1], "://") || strings.HasPrefix(m[1], "mailto:") {
				continue
			}
			name, anchor, _ := strings.Cut(m[1], "#")
			target := file
			if name != "" {
				target = filepath.Join(filepath.Dir(file), name)
			}
			if err := resolve(t, target, anchor); err != nil {
				t.Errorf("%s links to %s: %v", file, m[1], err)
			}
			indexed[target] = indexed[target] || file == index
		}
	}
	for _, file := range documents(t) {
		if strings.HasPrefix(file, "docs/") && !indexed[file] {
			t.Errorf("%s does not link to %s", index, file)
		}
	}
}

// Messages, comments and alert rules refer to pages of the manual.
func TestLinksFromCodeResolve(t *testing.T) {
	t.Parallel()
	link := regexp.MustCompile(`\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	count := 0
	for _, file := range sourceFiles(t) {
		for _, m := range link.FindAllStringSubmatch(read(t, file), -1) {
			count++
			if err := resolve(t, m[1], m[2]); err != nil {
				t.Errorf("%s refers to %s: %v", file, m[0], err)
			}
		}
	}
	if count == 0 {
		t.Error("found no references to the manual in the code, want at least one")
	}
}

func TestCitedRulesExistInSpecification(t *testing.T) {
	t.Parallel()
	protocol := read(t, "docs/internals/protocol.md")
	citation := regexp.MustCompile(`\b[Rr]ule (\d+\.\d+)`)
	count := 0
	for _, file := range sourceFiles(t) {
		for _, m := range citation.FindAllStringSubmatch(read(t, file), -1) {
			count++
			if !strings.Contains(protocol, "\n**"+m[1]+" ") && !strings.Contains(protocol, "\n**"+m[1]+"**") {
				t.Errorf("%s cites rule %s, which is not in the specification", file, m[1])
			}
		}
	}
	if count == 0 {
		t.Error("found no rule citations in the code, want at least one")
	}
}

func TestArchitectureListsDirectDependencies(t *testing.T) {
	t.Parallel()
	const page = "docs/internals/architecture.md"
	direct := regexp.MustCompile(`(?m)^\t(\S+) v\S+$`).FindAllStringSubmatch(read(t, "go.mod"), -1)
	if len(direct) < 10 {
		t.Fatalf("found %d direct dependencies in go.mod, want at least 10", len(direct))
	}
	for _, m := range direct {
		if name := strings.TrimPrefix(m[1], "github.com/"); !strings.Contains(read(t, page), name) {
			t.Errorf("%s does not list %s", page, name)
		}
	}
}
