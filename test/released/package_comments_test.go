package released_test

import (
	"go/doc/comment"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// forApplications lists the packages that applications are meant to use.
var forApplications = []string{
	"consensus", "consensus/roster", "consensus/signing", "global/config", "global/price", "node", "node/api",
	"node/client",
}

// go doc doesn't show examples, so a package comment repeats their code. Each of those lines must be in an example.
func TestPackageCommentsShowCodeFromExamples(t *testing.T) {
	t.Parallel()
	for _, dir := range forApplications {
		checkCodeIsFromExamples(t, dir, packageComment(t, dir))
	}
}

func packageComment(t *testing.T, dir string) (text string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(root, dir, "*.go"))
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		text += file.Doc.Text()
	}
	return text
}

// checkCodeIsFromExamples checks that the lines of each code block in text are in the package's examples, in order.
func checkCodeIsFromExamples(t *testing.T, dir, text string) {
	t.Helper()
	examples, err := os.ReadFile(filepath.Join(root, dir, "example_test.go"))
	if err != nil || !strings.Contains(string(examples), "// Output:") {
		t.Errorf("%s is for applications, but has no runnable example in example_test.go (%v)", dir, err)
		return
	}
	for _, block := range new(comment.Parser).Parse(text).Content {
		code, isCode := block.(*comment.Code)
		if !isCode {
			continue
		}
		rest := string(examples)
		for line := range strings.Lines(code.Text) {
			var found bool
			if _, rest, found = strings.Cut(rest, strings.TrimSpace(line)); !found {
				t.Errorf("the package comment of %s has a line that its example doesn't have there: %s", dir, line)
				break
			}
		}
	}
}
