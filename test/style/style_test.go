// Package style_test keeps the code at one thought a line, where no linter has a rule for that.
package style_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// maxLine is the length of the longest line, in characters. A tab counts as one.
const maxLine = 110

// goFile is a file of the project that a person wrote.
type goFile struct {
	path  string // from the root of the project
	text  string
	tree  *ast.File
	lines *token.FileSet
}

// A rule returns the numbers of the lines that break it.
type rule func(f goFile) []int

func TestNoSideEffectBeforeCondition(t *testing.T) {
	t.Parallel()
	for _, f := range projectFiles(t) {
		for _, line := range sideEffects(f) {
			t.Errorf("%s:%d: move the statement before the condition to a line of its own", f.path, line)
		}
	}
}

func TestOneAssignmentALine(t *testing.T) {
	t.Parallel()
	for _, f := range heartFiles(t) {
		for _, line := range parallelAssignments(f) {
			t.Errorf("%s:%d: assign each value on a line of its own", f.path, line)
		}
	}
}

func TestLineLength(t *testing.T) {
	t.Parallel()
	for _, f := range heartFiles(t) {
		for _, line := range longLines(f) {
			t.Errorf("%s:%d: longer than %d characters", f.path, line, maxLine)
		}
	}
}

func TestRules(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rule   rule
		code   string
		broken bool
	}{
		{sideEffects, "if found(q); err != nil {}", true},
		{sideEffects, "if silent[label] += 0; !x.Alive {}", true},
		{sideEffects, "if prices++; prices <= most {}", true},
		{sideEffects, "if room -= size; room < 0 {}", true},
		{sideEffects, "if x.last = now; err != nil {}", true},
		{sideEffects, "if a {} else if n = 1; b {}", true},
		{sideEffects, "switch count++; { case a: }", true},
		{sideEffects, "if err := f(); err != nil {}", false},
		{sideEffects, "if x.value, err = f(); err != nil {}", false},
		{sideEffects, "switch err = f(); { case err != nil: }", false},
		{parallelAssignments, "a, b := 0, 1", true},
		{parallelAssignments, "var a, b = 0, 1", true},
		{parallelAssignments, "a, err := f()", false},
		{parallelAssignments, "a[i], a[j] = a[j], a[i]", false},
		{longLines, "//" + strings.Repeat("é", maxLine-1), true},
		{longLines, "//" + strings.Repeat("é", maxLine-2), false},
	} {
		f := parse(t, "example.go", "package p\nfunc f() {\n"+c.code+"\n}")
		if broken := len(c.rule(f)) > 0; broken != c.broken {
			t.Errorf("%s: broken is %v, want %v", c.code, broken, c.broken)
		}
	}
}

// sideEffects finds each `if` and `switch` that begins with more than the making of a value for its
// condition.
func sideEffects(f goFile) []int {
	return f.find(func(node ast.Node) bool {
		switch s := node.(type) {
		case *ast.IfStmt:
			return isSideEffect(s.Init, []ast.Expr{s.Cond})
		case *ast.SwitchStmt:
			return isSideEffect(s.Init, conditionsOf(s))
		}
		return false
	})
}

func conditionsOf(s *ast.SwitchStmt) (conditions []ast.Expr) {
	if s.Tag != nil {
		conditions = append(conditions, s.Tag)
	}
	for _, statement := range s.Body.List {
		if clause, ok := statement.(*ast.CaseClause); ok {
			conditions = append(conditions, clause.List...)
		}
	}
	return conditions
}

func isSideEffect(first ast.Stmt, conditions []ast.Expr) bool {
	if first == nil {
		return false
	}
	assignment, ok := first.(*ast.AssignStmt)
	if !ok {
		return true
	}
	if assignment.Tok != token.DEFINE && assignment.Tok != token.ASSIGN {
		return true
	}
	return !slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool {
		return mentions(conditions, target)
	})
}

func mentions(conditions []ast.Expr, target ast.Expr) bool {
	for _, condition := range conditions {
		for node := range ast.Preorder(condition) {
			if part, ok := node.(ast.Expr); ok && same(part, target) {
				return true
			}
		}
	}
	return false
}

// parallelAssignments finds assignments of several values at once. A swap is one thought.
func parallelAssignments(f goFile) []int {
	return f.find(func(node ast.Node) bool {
		switch s := node.(type) {
		case *ast.AssignStmt:
			return len(s.Rhs) > 1 && !isSwap(s)
		case *ast.ValueSpec:
			return len(s.Values) > 1
		}
		return false
	})
}

func isSwap(s *ast.AssignStmt) bool {
	return len(s.Rhs) == 2 && same(s.Lhs[0], s.Rhs[1]) && same(s.Lhs[1], s.Rhs[0])
}

func same(a, b ast.Expr) bool { return types.ExprString(a) == types.ExprString(b) }

func longLines(f goFile) (numbers []int) {
	for i, line := range strings.Split(f.text, "\n") {
		if utf8.RuneCountInString(line) > maxLine {
			numbers = append(numbers, i+1)
		}
	}
	return numbers
}

// find returns the lines of the nodes that match.
func (f goFile) find(matches func(ast.Node) bool) (numbers []int) {
	for node := range ast.Preorder(f.tree) {
		if matches(node) {
			numbers = append(numbers, f.lines.Position(node.Pos()).Line)
		}
	}
	return numbers
}

// heartFiles returns the code that a running node consists of, without its tests.
func heartFiles(t *testing.T) []goFile {
	return slices.DeleteFunc(projectFiles(t), func(f goFile) bool {
		in := func(folder string) bool { return strings.HasPrefix(f.path, folder+"/") }
		heart := in("consensus") || in("gossip") || in("global/source") || in("node")
		return !heart || strings.HasSuffix(f.path, "_test.go")
	})
}

func projectFiles(t *testing.T) (files []goFile) {
	root := os.DirFS("../..")
	err := fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if entry.IsDir() && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "node_modules") {
			return fs.SkipDir
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		text, err := fs.ReadFile(root, path)
		if err != nil {
			return err
		}
		if f := parse(t, path, string(text)); !ast.IsGenerated(f.tree) {
			files = append(files, f)
		}
		return nil
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("read the project: %d files, %v", len(files), err)
	}
	return files
}

func parse(t *testing.T, path, text string) goFile {
	lines := token.NewFileSet()
	tree, err := parser.ParseFile(lines, path, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return goFile{path: path, text: text, tree: tree, lines: lines}
}
