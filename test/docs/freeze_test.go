package docs_test

import (
	"path/filepath"
	"regexp"
	"testing"
)

// A min stops a pair in a crash, and so does a pool's min_depth in the quote token. Lenders then keep the old price.
func TestNoRecipeFreezesAFallingPrice(t *testing.T) {
	t.Parallel()
	freezes := regexp.MustCompile(`(?m)\bmin: [\d.]+|\bmin_depth: [\d.]+\s*($|[,}#])`)
	pages, _ := filepath.Glob("../../docs/*/*.md") // the pattern is valid
	for _, page := range append(pages, "../../README.md", "../../"+recipesFile) {
		name, _ := filepath.Rel("../..", page)
		if found := freezes.FindAllString(read(t, name), -1); found != nil {
			t.Errorf("%s has %q, want no limit that stops a falling price", name, found)
		}
	}
}
