package roster_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

func TestIsListDistinguishesListsFromPaths(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", " \n", "<1>", "0x12,<1>", "0X12", ",<1>", "<1> from=(2)"} {
		if !roster.IsList(expand(text)) {
			t.Errorf("IsList(%q) = false, want true", text)
		}
	}
	for _, text := range []string{"roster.txt", "./<1>", "<1>.txt", "0xdao/roster", "0x-roster", `""`, "[]"} {
		if roster.IsList(expand(text)) {
			t.Errorf("IsList(%q) = true, want false", text)
		}
	}
}

func TestParseListAcceptsCommonSeparators(t *testing.T) {
	t.Parallel()
	want := []signing.Address{address(2), address(1)}
	for _, text := range []string{
		"<2>,<1>", " <2>, <1>,\r\n", "<2>;<1>", "<2> <1>", "<2>\r<1>", "[<2>, <1>]", `"<2>,<1>"`,
		"[\n \"<2>\",\n \"<1>\"\n]", "['<2>', '<1>']", "\ufeff“<2>”\u00a0<1>\u200b",
	} {
		got, err := roster.ParseList(expand(text))
		if !slices.Equal(got, want) || !roster.IsList(expand(text)) {
			t.Errorf("%q: ParseList = %v, %v and IsList = %t; want %v and true",
				text, got, err, roster.IsList(expand(text)), want)
		}
	}
	if got, err := roster.ParseList(" \n"); got != nil || err != nil {
		t.Errorf("ParseList of whitespace = %v, %v; want nil, nil", got, err)
	}
}

// A list without an address must be an error, because an empty GP_SIGNERS means that any signer counts.
func TestParseListRejectsInvalidItems(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		",":                 "item 1 is empty",
		"[]":                "item 1 is empty",
		`""`:                "item 1 is empty",
		"<1>,,<2>":          "item 2 is empty",
		"<1>,<2>0":          `"<2>0"`,
		"<1> node1":         `"node1"`,
		"<1> # <2>":         `"#"`,
		"<1> until=(2)":     `"until=`,
		"<1>,0x" + anvilKey: "may be a private key",
	} {
		_, err := roster.ParseList(expand(text))
		if !errors.Is(err, global.ErrMalformed) || !strings.Contains(err.Error(), expand(want)) {
			t.Errorf("ParseList(%q) = %v, want ErrMalformed with %s", text, err, want)
		}
	}
}
