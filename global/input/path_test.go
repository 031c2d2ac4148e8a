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

// namesCause reports whether err is an ErrMalformed that mentions cause.
func namesCause(err error, cause string) bool {
	return errors.Is(err, global.ErrMalformed) && strings.Contains(err.Error(), cause)
}

// unexpandedNames returns names that a shell would have expanded or unquoted, each with a word of the expected error.
func unexpandedNames() map[string]string {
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

func TestPathMayContainPercentSigns(t *testing.T) {
	t.Parallel()
	checkForms(t, input.Path, map[string]string{"a%C3%A4.db": "a%C3%A4.db", "100%": "100%"})
}

func TestPathTrimsOnlySurroundingWhitespace(t *testing.T) {
	t.Parallel()
	spaces := rapid.StringMatching("[ \t\r\n\u00a0]{0,3}")
	rapid.Check(t, func(t *rapid.T) {
		path := plainPaths().Draw(t, "path")
		got, err := input.Path(spaces.Draw(t, "before") + path + spaces.Draw(t, "after"))
		if got != path || err != nil {
			t.Fatalf("got %q (error: %v), want %q", got, err, path)
		}
	})
}

func TestPathRejectsShellSyntaxAndNonPaths(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		plain := plainPaths().Draw(t, "path")
		for name, cause := range unexpandedNames() {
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
			t.Errorf("%.40q: got %v, want an error with %q", path, err, cause)
		}
	}
}

func TestPathKeepsNamesThatExist(t *testing.T) {
	t.Parallel()
	names := unexpandedNames()
	names["data "] = ""
	for name := range names {
		dir := t.TempDir() + "/" + name
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{dir, dir + "/new/node.key"} {
			if got, err := input.Path(path + "\r\n"); got != path {
				t.Errorf("Path(%q) = %q, %v, want it unchanged", path, got, err)
			}
		}
		if _, err := input.Path(dir + "/$USER"); !namesCause(err, "variable") {
			t.Errorf("$USER inside %q: got %v, want an error about a variable", name, err)
		}
	}
}
