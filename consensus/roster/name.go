package roster

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/global/input"
)

// A name is one word or one cell beside an address that can't be taken for a date or a remark. A key that its
// line calls "revoked" would go on counting, so a word in doubt is refused. Behind # any name is allowed.

const (
	maxNameBytes = 100
	nameAdvice   = "put a name or a remark behind #, and end a member by until=TIME"
)

// parseName returns the name, given all that stands beside an address.
func parseName(words []string) (string, error) {
	for i, word := range words {
		switch {
		case mayBeDate(word):
			return "", fmt.Errorf("%s may mean a date: write from=TIME or until=TIME, or put it behind #", quote(word))
		case mayBeStatus(word):
			return "", fmt.Errorf("%s may say whether the address counts: %s", quote(word), nameAdvice)
		case !hasNameForm(trimName(word)):
			return "", fmt.Errorf("%s is no name: %s", quote(word), nameAdvice)
		case i > 0:
			return "", fmt.Errorf("%s follows the name %s: %s", quote(word), quote(words[0]), nameAdvice)
		}
	}
	return trimName(words[0]), nil
}

// trimName removes the marks of "node1:" and "(node1)".
func trimName(word string) string {
	if inner, inBrackets := strings.CutPrefix(word, "("); inBrackets {
		return strings.TrimSuffix(inner, ")")
	}
	return strings.TrimSuffix(word, ":")
}

// hasNameForm refuses numbers, pieces of an address, and marks such as // and - that strike a line out.
func hasNameForm(name string) bool {
	isForeign := func(c rune) bool { return !isAlphanumeric(c) && !strings.ContainsRune(" .-_&'’()", c) }
	isPieceOfAddress := len(name) >= len("3C44CdDd") && strings.Trim(name, hexDigits+".Ox") == ""
	return len(name) <= maxNameBytes &&
		!isPieceOfAddress &&
		strings.IndexFunc(name, isAlphanumeric) == 0 &&
		strings.ContainsFunc(name, unicode.IsLetter) &&
		!strings.ContainsFunc(name, isForeign)
}

// isAlphanumeric includes bytes that are no UTF-8: Excel saves letters such as ü in a code page.
func isAlphanumeric(c rune) bool {
	return unicode.IsLetter(c) || unicode.IsDigit(c) || unicode.IsMark(c) || c == unicode.ReplacementChar
}

func mayBeDate(word string) bool {
	const typosOfUntil = "untl unitl til"
	const dateWords = typosOfUntil + " from till since before after starts ends expires expiry" +
		" now soon later today tomorrow yesterday"
	isCutOption := slices.Contains([]string{"u", "un", "unt", "unti", "f", "fr", "fro"}, word)
	if isCutOption || strings.Contains(strings.ToLower(word), "until") || hasWordOf(word, dateWords) {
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

// mayBeDay reports whether a word with numbers is like 1.12.26 or Dec 1.
func mayBeDay(word string, numbers []string) bool {
	const months = "jan feb mar apr may jun jul aug sep oct nov dec january february march april june july" +
		" august september october november december"
	return len(numbers) == 3 || hasWordOf(word, months)
}

func mayBeStatus(word string) bool {
	const statusWords = "revoke revoked remove removed rem delete deleted del drop dropped disable disabled" +
		" enabled active inactive deactivated expired ended retired resigned replaced rotated suspended paused" +
		" banned blocked blacklisted deny denied exclude excluded except ignore skip stolen lost leaked hacked" +
		" compromised invalid untrusted unused obsolete deprecated cancelled canceled old former ex was left" +
		" leaves leaving gone dead bad out off pending planned joins no not never yes true false quorum"
	return hasWordOf(word, statusWords)
}

// hasWordOf reports whether a text has a word of a list, in any letter case. Blanks separate the list.
func hasWordOf(text, list string) bool {
	padded := " " + list + " "
	for word := range strings.FieldsFuncSeq(text, func(c rune) bool { return !unicode.IsLetter(c) }) {
		if strings.Contains(padded, " "+strings.ToLower(word)+" ") {
			return true
		}
	}
	return false
}

// nameCheck refuses a name if another address has neither a name nor a comment in its place. That word may be
// a remark such as "revoked" in another language.
type nameCheck struct {
	named   label // of the addresses with a name, the one with the most texts
	unnamed label // of those without a name, the one with the fewest texts
}

// label is what a line says about an address.
type label struct {
	line  int // 0: there is none
	name  string
	texts int // the name counts as one, and the comment as one
}

func (c *nameCheck) record(l line, e entry) {
	found := label{line: l.number, name: e.name}
	if e.name != "" {
		found.texts++
	}
	if l.comment != "" {
		found.texts++
	}
	if e.name != "" && found.texts > c.named.texts {
		c.named = found
	}
	if e.name == "" && (c.unnamed.line == 0 || found.texts < c.unnamed.texts) {
		c.unnamed = found
	}
}

func (c *nameCheck) err() error {
	if c.unnamed.line == 0 || c.named.texts <= c.unnamed.texts {
		return nil
	}
	return fmt.Errorf("line %d: %s may be a remark, because an address of line %d has no such name: %s",
		c.named.line, quote(c.named.name), c.unnamed.line, nameAdvice)
}
