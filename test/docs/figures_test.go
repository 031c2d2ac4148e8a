package docs_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestFigures: each row of README's table of figures links to the section that it quotes, and has only
// numbers of that section. A number in the whole page would prove little: most small ones are there.
func TestFigures(t *testing.T) {
	t.Parallel()
	link := regexp.MustCompile(`\]\((docs/(?:performance|reliability|gas)\.md)#([\w-]+)\)`)
	_, table, _ := strings.Cut(sectionAt(read(t, "README.md"), "figures"), "---|\n")
	rows := regexp.MustCompile(`(?m)^\|.*`).FindAllString(table, -1)
	if len(rows) == 0 {
		t.Fatal("README.md has no table of figures")
	}
	for _, row := range rows {
		source := link.FindStringSubmatch(row)
		if source == nil {
			t.Errorf("this row links to no section of a page of measurements: %s", row)
			continue
		}
		measured := figuresOf(sectionAt(read(t, source[1]), source[2]))
		for _, figure := range figuresOf(row) {
			if !slices.Contains(measured, figure) {
				t.Errorf("README.md has %q, and %s#%s does not: %s", figure, source[1], source[2], row)
			}
		}
	}
}

// figuresOf returns the numbers of a text, each with its unit if it has one.
func figuresOf(text string) []string {
	return regexp.MustCompile(`\b\d+(?:[.,]\d+)*(?: (?:ms|s|min|h|[KMG]i?B))?\b`).FindAllString(text, -1)
}

// sectionAt returns the text below the heading that has an anchor.
func sectionAt(document, anchor string) string {
	for section := range strings.SplitSeq(document, "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		if strings.NewReplacer(" ", "-", ",", "").Replace(strings.ToLower(heading)) == anchor {
			return text
		}
	}
	return ""
}
