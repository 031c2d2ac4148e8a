package roster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

func TestLabelsAreUnambiguousAndSafeToPrint(t *testing.T) {
	t.Parallel()
	lines := []struct{ rest, want string }{ // HEX stands for the short address
		{"from=2021-01-01T00:00:00Z # alpha, run by Acme", "alpha"},
		{"", "HEX"},
		{"until=2020-01-01T00:00:00Z # former", "former"},
		{"from=2100-01-01T00:00:00Z # future", "future"},
		{"until=2020-01-01T00:00:00Z # bravo", "bravo/HEX"},
		{"from=2020-01-01T00:00:00Z # Bravo", "Bravo/HEX"},
		{"# \u0430lpha", "\u0430lpha/HEX"}, // a Cyrillic a
		{"# a\x1b[2J\u202eb", "a?[2J?b/HEX"},
		{"# " + strings.Repeat("ü", 50), strings.Repeat("ü", 19) + "…/HEX"},
		{"# " + strings.Repeat("z", 21), strings.Repeat("z", 19) + "…/HEX"},
		{"# 0x01000000", "HEX"},
		{"# 1999c14C", "HEX"},
		{"# bravo/0x05000000", "HEX"},
		{"# 0xSplits", "0xSplits"},
		{"# box1234", "box1234"},
		{"# acme-20261201", "acme-20261201"},
	}
	address := func(i int) signing.Address { return signing.Address{byte(i + 1)} }
	text := fmt.Sprintln(address(0), "until=2020-01-01T00:00:00Z") // several lines for one key are not a clash
	text += fmt.Sprintln(address(0), "from=2020-06-01T00:00:00Z until=2021-01-01T00:00:00Z # alpha")
	for i, line := range lines {
		text += fmt.Sprintln(address(i), line.rest)
	}
	r, err := roster.Parse(strings.NewReader(text), 1)
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range lines {
		if got, want := r.Names().Label(address(i)), strings.Replace(line.want, "HEX", address(i).Short(), 1); got != want {
			t.Errorf("%q is labeled %q, want %q", line.rest, got, want)
		}
	}
}

func TestWithNamesLabelsACopyOfPlainList(t *testing.T) {
	t.Parallel()
	a := signing.Address{1}
	plain := roster.Plain([]signing.Address{a}, 1)
	named := plain.WithNames(map[signing.Address]string{a: "alpha"})
	if named.Names().Label(a) != "alpha" || named.Dated() || plain.Names().Label(a) != a.Short() {
		t.Errorf("names = %v, dated = %t, original's names = %v; want alpha, false and none",
			named.Names(), named.Dated(), plain.Names())
	}
}
