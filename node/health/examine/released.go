package examine

import (
	"slices"
	"strings"
)

// releasedDetailNames reports whether the detail of a signer check names a key's location. Nodes up to release
// fab73d3 send no subject, so this is the only way to recognize them.
func releasedDetailNames(detail, location string) bool {
	return slices.ContainsFunc([]string{" ", ": "}, func(end string) bool {
		return strings.Contains(" "+detail, " "+location+end)
	})
}
