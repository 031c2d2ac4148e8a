package contracts_test

import (
	"os"
	"strings"
	"testing"
)

// compareWithDocs logs a table and compares it with a marked section of a page. The tests use fixed keys, times
// and prices, so the figures are reproducible. UPDATE_DOCS=1 writes the table to the page.
func compareWithDocs(t *testing.T, page, section, table string) {
	t.Helper()
	t.Log("\n" + table)
	file := "../../docs/" + page
	begin := "<!-- " + section + " -->\n"
	end := "<!-- end " + section + " -->"
	before, rest, _ := strings.Cut(text(t, file), begin)
	written, after, found := strings.Cut(rest, end)
	switch {
	case !found:
		t.Errorf("docs/%s has no section %q", page, section)
	case written == table:
	case os.Getenv("UPDATE_DOCS") == "":
		t.Errorf("docs/%s is out of date; run UPDATE_DOCS=1 go test -parallel 1 ./deploy/contracts", page)
	default:
		if err := os.WriteFile(file, []byte(before+begin+table+end+after), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
