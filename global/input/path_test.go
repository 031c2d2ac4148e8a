package input_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// namesCause reports whether an error is one of the package, and has a word in it.
func namesCause(err error, cause string) bool {
	return errors.Is(err, global.ErrMalformed) && strings.Contains(err.Error(), cause)
}

// oddNames returns names that a shell would have changed, each with a word of its error.
func oddNames() map[string]string {
	return map[string]string{
		`"data"`:       "quote",
		`'data'`:       "quote",
		`data"`:        "quote",
		"“data”":       "quote",
		"`pwd`":        "quote",
		"$HOME":        "variable",
		"node${N}":     "variable",
		"$(pwd)":       "variable",
		"%APPDATA%":    "variable",
		"~":            "~",
		"~alice":       "~",
		"data # Bob's": "comment",
		"data\t#mine":  "comment",
		`my\ data`:     "before a space",
		"one\ntwo":     "newline",
	}
}

func plainPaths() *rapid.Generator[string] {
	return rapid.StringMatching(`/?([a-zü]{2,4}([ '#~@.,=-][a-z]{2})?\$?/){0,3}[a-z]{1,5}`)
}

func TestPathMayHaveEscapes(t *testing.T) {
	t.Parallel()
	checkForms(t, input.Path, map[string]string{"a%C3%A4.db": "a%C3%A4.db", "100%": "100%"})
}

func TestPathIsReadAgain(t *testing.T) {
	t.Parallel()
	blanks := rapid.StringMatching("[ \t\r\n\u00a0]{0,3}")
	rapid.Check(t, func(t *rapid.T) {
		path := plainPaths().Draw(t, "path")
		got, err := input.Path(blanks.Draw(t, "before") + path + blanks.Draw(t, "after"))
		if got != path || err != nil {
			t.Fatalf("%q, %v", got, err)
		}
	})
}

func TestPathNamesCause(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		plain := plainPaths().Draw(t, "path")
		for name, cause := range oddNames() {
			for _, path := range []string{name + "/" + plain, plain + "/" + name} {
				if _, err := input.Path(path); !namesCause(err, cause) {
					t.Fatalf("%q: %v, want %s", path, err, cause)
				}
			}
		}
	})
	for path, cause := range map[string]string{
		" ":                              "empty",
		strings.Repeat("a/", 3000):       "at most",
		strings.Repeat("5e", 32):         "key",
		"https://example.com/roster.txt": "URL",
	} {
		if _, err := input.Path(path); !namesCause(err, cause) {
			t.Errorf("%v, want %s", err, cause)
		}
	}
}

func TestPathKeepsNamesThatExist(t *testing.T) {
	t.Parallel()
	names := oddNames()
	names["data "] = ""
	for name := range names {
		folder := t.TempDir() + "/" + name
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{folder, folder + "/new/node.key"} {
			if got, err := input.Path(path + "\r\n"); got != path {
				t.Errorf("%q: %q, %v", path, got, err)
			}
		}
		if _, err := input.Path(folder + "/$USER"); !namesCause(err, "variable") {
			t.Errorf("a variable below %q: %v", name, err)
		}
	}
}
