package roster

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/global/input"
)

// A name is a single word or cell next to an address. Any word that could be a date or a status is rejected,
// because a key labeled "revoked" would otherwise remain a member. Inside a # comment, any name is allowed.

const (
	maxNameBytes = 100
	nameAdvice   = "put names and notes in a # comment, and use until=TIME to remove a member"
)

// parseName returns a member's name, given all the words next to its address.
func parseName(words []string) (string, error) {
	for i, word := range words {
		switch {
		case mayBeDate(word):
			return "", fmt.Errorf("%s looks like a date: use from=TIME or until=TIME, or move it to a # comment",
				quote(word))
		case mayBeStatus(word):
			return "", fmt.Errorf("%s looks like a membership status: %s", quote(word), nameAdvice)
		case !isValidName(trimName(word)):
			return "", fmt.Errorf("%s is not a valid name: %s", quote(word), nameAdvice)
		case i > 0:
			return "", fmt.Errorf("unexpected %s after the name %s: %s", quote(word), quote(words[0]), nameAdvice)
		}
	}
	return trimName(words[0]), nil
}

// trimName strips the punctuation from "node1:" and "(node1)".
func trimName(word string) string {
	if inner, inBrackets := strings.CutPrefix(word, "("); inBrackets {
		return strings.TrimSuffix(inner, ")")
	}
	return strings.TrimSuffix(word, ":")
}

// isValidName rejects numbers, address fragments, and markers such as // and - that may be meant to disable a
// line.
func isValidName(name string) bool {
	isDisallowed := func(c rune) bool { return !isAlphanumeric(c) && !strings.ContainsRune(" .-_&'’()", c) }
	isAddressFragment := len(name) >= len("3C44CdDd") && strings.Trim(name, hexDigits+".Ox") == ""
	return len(name) <= maxNameBytes &&
		!isAddressFragment &&
		strings.IndexFunc(name, isAlphanumeric) == 0 &&
		strings.ContainsFunc(name, unicode.IsLetter) &&
		!strings.ContainsFunc(name, isDisallowed)
}

// isAlphanumeric also accepts invalid UTF-8, because Excel saves letters such as ü in a legacy code page.
func isAlphanumeric(c rune) bool {
	return unicode.IsLetter(c) || unicode.IsDigit(c) || unicode.IsMark(c) || c == unicode.ReplacementChar
}

func mayBeDate(word string) bool {
	const typosOfUntil = "untl unitl til"
	const dateWords = typosOfUntil + " from till since before after starts ends expires expiry" +
		" now soon later today tomorrow yesterday"
	isTruncatedOption := slices.Contains([]string{"u", "un", "unt", "unti", "f", "fr", "fro"}, word)
	if isTruncatedOption || strings.Contains(strings.ToLower(word), "until") || containsAnyWord(word, dateWords) {
		return true
	}
	numbers := runsOf(word, digits)
	if len(numbers) == 0 {
		return false
	}
	_, durationErr := input.Duration(word)
	isDuration := durationErr == nil && word != numbers[0]
	return isDuration || slices.ContainsFunc(numbers, mayBeYearOrUnix) || mayBeDay(word, numbers)
}

func mayBeYearOrUnix(number string) bool {
	isYear := len(number) == len("2026") && strings.HasPrefix(number, "20")
	return isYear || len(number) >= len("20261223")
}

// mayBeDay reports whether a word that contains numbers looks like 1.12.26 or Dec 1.
func mayBeDay(word string, numbers []string) bool {
	const months = "jan feb mar apr may jun jul aug sep oct nov dec january february march april june july" +
		" august september october november december"
	return len(numbers) == 3 || containsAnyWord(word, months)
}

func mayBeStatus(word string) bool {
	const statusWords = "revoke revoked remove removed rem delete deleted del drop dropped disable disabled" +
		" enabled active inactive deactivated expired ended retired resigned replaced rotated suspended paused" +
		" banned blocked blacklisted deny denied exclude excluded except ignore skip stolen lost leaked hacked" +
		" compromised invalid untrusted unused obsolete deprecated cancelled canceled old former ex was left" +
		" leaves leaving gone dead bad out off pending planned joins no not never yes true false quorum"
	return containsAnyWord(word, statusWords)
}

// containsAnyWord reports whether text contains any word from a space-separated list, ignoring case.
func containsAnyWord(text, list string) bool {
	padded := " " + list + " "
	for word := range strings.FieldsFuncSeq(text, func(c rune) bool { return !unicode.IsLetter(c) }) {
		if strings.Contains(padded, " "+strings.ToLower(word)+" ") {
			return true
		}
	}
	return false
}

// nameCheck rejects a name if another address has neither a name nor a comment in its place. A word that
// appears next to only some addresses may be a status such as "revoked" in another language.
type nameCheck struct {
	named   label // the named address with the most annotations
	unnamed label // the unnamed address with the fewest annotations
}

// label summarizes how a line annotates an address.
type label struct {
	line        int // 0 if there is no such address
	name        string
	annotations int // one for a name, plus one for a comment
}

func (c *nameCheck) record(l line, e entry) {
	found := label{line: l.number, name: e.name}
	if e.name != "" {
		found.annotations++
	}
	if l.comment != "" {
		found.annotations++
	}
	if e.name != "" && found.annotations > c.named.annotations {
		c.named = found
	}
	if e.name == "" && (c.unnamed.line == 0 || found.annotations < c.unnamed.annotations) {
		c.unnamed = found
	}
}

func (c *nameCheck) err() error {
	if c.unnamed.line == 0 || c.named.annotations <= c.unnamed.annotations {
		return nil
	}
	return fmt.Errorf("line %d: %s may be a note rather than a name, because an address on line %d has no name: %s",
		c.named.line, quote(c.named.name), c.unnamed.line, nameAdvice)
}
