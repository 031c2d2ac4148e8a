package roster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// entry is an address with the name beside it, if it has one.
type entry struct {
	address signing.Address
	name    string
}

// parseEntries reads the addresses of a line. In a list, a name must share the cell of its address: otherwise
// it could belong to either neighbour.
func parseEntries(cells []cell) ([]entry, error) {
	if countAddresses(cells) == 1 {
		return parseGroup(cells)
	}
	var entries []entry
	for _, c := range cells {
		group, err := parseGroup([]cell{c})
		if err != nil {
			return nil, err
		}
		entries = append(entries, group...)
	}
	return entries, nil
}

// parseGroup reads one address with its name, or several without names.
func parseGroup(cells []cell) ([]entry, error) {
	var entries []entry
	var names []string
	for _, word := range joinNames(cells) {
		if !isAddressLike(word) {
			names = append(names, word)
			continue
		}
		address, err := parseAddress(strings.TrimSuffix(word, ":"))
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry{address: address})
	}
	if len(names) == 0 {
		return entries, nil
	}
	if len(entries) != 1 { // only one word is quoted: the line may be a seed phrase
		return nil, fmt.Errorf("%s: want an address, a name beside one address, quorum=N, or a comment behind #",
			quote(firstWord(names[0])))
	}
	name, err := parseName(names)
	entries[0].name = name
	return entries, err
}

// joinNames returns the words of some cells. A cell without an address counts as one word.
func joinNames(cells []cell) []string {
	var words []string
	for _, c := range cells {
		if slices.ContainsFunc(c, isAddressLike) {
			words = append(words, c...)
		} else {
			words = append(words, strings.Join(c, " "))
		}
	}
	return words
}

func countAddresses(cells []cell) int {
	count := 0
	for _, c := range cells {
		for _, word := range c {
			if isAddressLike(word) {
				count++
			}
		}
	}
	return count
}

const (
	digits    = "0123456789"
	hexDigits = digits + "abcdefABCDEF"
	// maxHexInName is more hex digits in a row than words and unix times have.
	maxHexInName = 15
)

// isAddressLike reports whether a word is meant as an address, even if it is broken or lacks its 0x.
func isAddressLike(word string) bool {
	if strings.HasPrefix(word, "0x") || strings.HasPrefix(word, "0X") {
		return true
	}
	return slices.ContainsFunc(runsOf(word, hexDigits), func(run string) bool { return len(run) > maxHexInName })
}

// runsOf returns the parts of a text that have only characters of a set.
func runsOf(text, set string) []string {
	return strings.FieldsFunc(text, func(c rune) bool { return !strings.ContainsRune(set, c) })
}
