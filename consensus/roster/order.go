package roster

import (
	"cmp"
	"strings"
)

// CompareLabels orders the members' labels for display, with node9 before node10.
func CompareLabels(a, b string) int {
	stem := func(label string) string { return strings.TrimRight(label, "0123456789") }
	return cmp.Or(cmp.Compare(stem(a), stem(b)), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}
