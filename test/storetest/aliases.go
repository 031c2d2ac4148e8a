package storetest

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/migrations/columns"
)

var (
	sqlKeyword = regexp.MustCompile(`\b(SELECT|FROM|WHERE|AS|AND|USING)\b`)
	sqlWord    = regexp.MustCompile(`\b[a-z_][a-z0-9_]*\b`)
)

// AliasColumns returns the quoted names of columns that an owner could add to the prices table, and that could capture
// a name in our SQL. They are all the words in the SQL of the packages that query that table, so a new alias is included
// automatically.
func AliasColumns(t testing.TB) []string {
	t.Helper()
	_, self, _, _ := runtime.Caller(0)
	module := os.DirFS(filepath.Join(filepath.Dir(self), "..", ".."))
	words := map[string]bool{}
	addFile := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(module, path)
		for _, word := range sqlWords(source) {
			words[`"`+word+`"`] = true
		}
		return err
	}
	for _, dir := range []string{"consensus/store", "migrations"} {
		if err := fs.WalkDir(module, dir, addFile); err != nil {
			t.Fatal(err)
		}
	}
	for _, column := range columns.All().Columns {
		delete(words, `"`+column.Name+`"`)
	}
	delete(words, `"tableoid"`) // a system column of Postgres
	if !words[`"own_id"`] {
		t.Fatalf("found %d words, but not own_id, which the store's SQL uses", len(words))
	}
	return slices.Sorted(maps.Keys(words))
}

// sqlWords returns the words in those string literals of a Go file that look like SQL.
func sqlWords(source []byte) (words []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	for {
		_, kind, literal := s.Scan()
		if kind == token.EOF {
			return words
		}
		if text := strings.Trim(literal, "\"`"); kind == token.STRING && sqlKeyword.MatchString(text) {
			words = append(words, sqlWord.FindAllString(strings.ToLower(text), -1)...)
		}
	}
}

// AddAliasColumns returns the Postgres statement that adds the AliasColumns to the prices table.
func AddAliasColumns(t testing.TB) string {
	t.Helper()
	return "ALTER TABLE prices ADD " + strings.Join(AliasColumns(t), " text, ADD ") + " text"
}
