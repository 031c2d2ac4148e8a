package shell_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/node/internal/shell"
)

func TestQuoteLeavesOnlyPlainWordsUnquoted(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"sqlite:/data/node-1/prices.db": "sqlite:/data/node-1/prices.db",
		"":                              "''",
		"my data":                       "'my data'",
		"$HOME":                         "'$HOME'",
		"line\n":                        "'line\n'",
		"O'Brien":                       `'O'\''Brien'`,
	} {
		if got := shell.Quote(text); got != want {
			t.Errorf("Quote(%q) = %q, want %q", text, got, want)
		}
	}
}
