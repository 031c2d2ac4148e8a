package roster

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Names maps addresses to display names, which are unique and safe to print. It may be nil.
type Names map[signing.Address]string

// Label returns the text that identifies an address to people: its display name if it has one, and otherwise
// its short form.
func (n Names) Label(a signing.Address) string {
	if name := n[a]; name != "" {
		return name
	}
	return a.Short()
}

// Names returns the display names of past, current and future members. The result is shared, so callers must
// not modify it.
//
// A display name is normally the name on the member's line. If that name is shared with another key, is too
// long or is not plain ASCII, the short address is appended, as in "alpha/0x1999c14C". A name that could be
// mistaken for an address is ignored.
func (r *Roster) Names() Names { return r.names }

// WithNames returns a copy of r whose display names derive from the given names instead of from its lines.
// This lets a plain list have names.
func (r *Roster) WithNames(names map[signing.Address]string) *Roster {
	named := *r
	named.names = displayNames(names)
	return &named
}

// maxShownName is the number of characters at which a name is truncated.
const maxShownName = 20

var (
	plainName   = regexp.MustCompile(`^[A-Za-z0-9][\w.-]*$`) // can't imitate another name with look-alike letters
	addressLike = regexp.MustCompile(`(?i)\b[0o]x[0-9a-f]{4}|^[0-9a-f]{8}`)
)

func displayNames(names map[signing.Address]string) Names {
	uses := map[string]int{}
	for _, name := range names {
		uses[strings.ToLower(name)]++
	}
	display := Names{}
	for address, name := range names {
		switch {
		case name == "" || addressLike.MatchString(name):
		case uses[strings.ToLower(name)] == 1 && len(name) <= maxShownName && plainName.MatchString(name):
			display[address] = name
		default:
			display[address] = printableName(name) + "/" + address.Short()
		}
	}
	return display
}

func printableName(name string) string {
	runes := []rune(name)
	if len(runes) > maxShownName {
		runes = append(runes[:maxShownName-1], '…')
	}
	for i, c := range runes {
		if !unicode.IsPrint(c) {
			runes[i] = '?'
		}
	}
	return string(runes)
}
