package roster

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

var (
	listStart = regexp.MustCompile(`^0[xX]\w*($|[^\w./-])`)
	longHex   = regexp.MustCompile(`[0-9a-fA-F]{48,}`)
)

// IsList reports whether a setting or flag value is a list of addresses rather than the path of a roster
// file. That is the case if its first word starts with 0x and is not a file name such as 0xdao.txt. An empty
// value is an empty list.
func IsList(text string) bool {
	return input.Trim(text) == "" || listStart.MatchString(strings.TrimLeftFunc(text, isSeparator))
}

// ParseList parses addresses separated by commas, semicolons or spaces, preserving order and duplicates.
// Quotes and brackets are allowed, as in JSON and the output of cast. The result is empty only if text is
// empty. Errors wrap global.ErrMalformed and quote the offending word, unless it may be a secret.
func ParseList(text string) ([]signing.Address, error) {
	var addresses []signing.Address
	for i, item := range input.List(strings.ReplaceAll(text, ";", ",")) {
		words := splitWords(item)
		if len(words) == 0 { // often caused by an unset variable
			return nil, fmt.Errorf("%w: item %d is empty: %s", global.ErrMalformed, i+1, WantAddress)
		}
		for _, word := range words {
			address, err := parseAddress(word)
			if err != nil {
				return nil, err
			}
			addresses = append(addresses, address)
		}
	}
	return addresses, nil
}

// WantAddress describes the expected format in errors about a malformed address.
const WantAddress = "want an address: 0x and 40 hex digits with the right checksum"

func parseAddress(word string) (signing.Address, error) {
	address, err := signing.ParseAddress(word)
	if err != nil {
		return signing.Address{}, fmt.Errorf("%s is %w: %s", quoteWord(word), global.ErrMalformed, WantAddress)
	}
	return address, nil
}

const hidden = "(hidden)"

// HideKeys redacts anything that may be a private key, meaning any run of 48 or more hex digits. Addresses
// are left intact, even with a few extra digits. Use it in errors that echo input given as an address.
func HideKeys(text string) string {
	return longHex.ReplaceAllString(text, "(hidden: it may be a private key)")
}

// quote formats a word for an error, hiding possible secrets. Errors end up in the log and the API, and the
// user may have passed a secrets file by mistake.
func quote(word string) string {
	mayHavePassword := strings.Contains(word, "@") || strings.Contains(word, "://")
	if mayHavePassword || !utf8.ValidString(word) { // invalid UTF-8 may be a binary key
		return hidden
	}
	return fmt.Sprintf("%.80q", HideKeys(word))
}

// quoteWord is like quote for a word that may be a NAME=VALUE line from an env file. It hides the value
// unless it is a time.
func quoteWord(word string) string {
	name, value, hasValue := strings.Cut(word, "=")
	if hasValue && !isTime(value) {
		return quote(name + "=" + hidden)
	}
	return quote(word)
}
