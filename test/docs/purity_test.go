package docs_test

import (
	"go/build"
	"slices"
	"testing"
)

// The same results must give the same price on every node. The list leaves out package time, and with it every clock
// and timer. Package feeds is there for a feed's settings.
func TestPriceRulesImportNoIOOrClock(t *testing.T) {
	t.Parallel()
	const name = "global/source/internal/rules"
	allowed := []string{"cmp", "errors", "fmt", "slices", module + "global/internal/feeds", module + "global/price"}
	rules, err := build.ImportDir(root+name, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, imported := range rules.Imports {
		if !slices.Contains(allowed, imported) {
			t.Errorf("%s imports %s, want only %q: I/O and clocks belong in global/source", name, imported, allowed)
		}
	}
}
