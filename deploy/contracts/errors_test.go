package contracts_test

import (
	"fmt"
	"regexp"
	"testing"
)

// TestErrorTableMatchesContracts checks the selectors in the manual's error table against the ABIs, and that the table lists
// every error that our own sources declare.
func TestErrorTableMatchesContracts(t *testing.T) {
	t.Parallel()
	const page = "docs/guides/solidity.md"
	selectors := map[string]string{}
	for _, name := range []string{"GossipPrice", "PriceFeed"} {
		for _, e := range newChain(t).compiled(name).ABI.Errors {
			selectors[e.Name] = fmt.Sprintf("%#x", e.ID[:4])
		}
	}
	listed := map[string]bool{}
	row := regexp.MustCompile("(?m)^\\| `(0x\\w*)` \\| `(\\w+)` \\|")
	for _, m := range row.FindAllStringSubmatch(text(t, "../../"+page), -1) {
		selector, name := m[1], m[2]
		listed[name] = true
		if selector != selectors[name] {
			t.Errorf("%s gives %s the selector %s, want %q", page, name, selector, selectors[name])
		}
	}
	declaration := regexp.MustCompile(`(?m)^\s*error (\w+)\(`)
	sources := text(t, "IGossipPrice.sol") + text(t, "BaseFeed.sol") + text(t, "PriceFeed.sol")
	declared := declaration.FindAllStringSubmatch(sources, -1)
	if len(declared) == 0 {
		t.Error("found no error declarations")
	}
	for _, m := range declared {
		if name := m[1]; !listed[name] {
			t.Errorf("%s does not list %s (%s)", page, name, selectors[name])
		}
	}
}
