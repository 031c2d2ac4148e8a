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

// IsList reports whether the value of a setting or a flag is a list of addresses, and not the path of a
// roster: its first word begins with 0x, and is no file name such as 0xdao.txt. An empty value is an empty
// list.
func IsList(text string) bool {
	return input.Trim(text) == "" || listStart.MatchString(strings.TrimLeftFunc(text, isSeparator))
}

// ParseList reads addresses between commas, semicolons or blanks, in their order and with their repetitions.
// They may be in quotes and brackets, as JSON and cast print them. Only an empty text gives no address.
// Errors wrap global.ErrMalformed, and quote the word at fault unless it may be a secret.
func ParseList(text string) ([]signing.Address, error) {
	var addresses []signing.Address
	for i, item := range input.List(strings.ReplaceAll(text, ";", ",")) {
		words := splitWords(item)
		if len(words) == 0 { // often a variable that was not set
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

// WantAddress is the advice in an error about a malformed address.
const WantAddress = "want an address: 0x and 40 hex digits with the right checksum"

func parseAddress(word string) (signing.Address, error) {
	address, err := signing.ParseAddress(word)
	if err != nil {
		return signing.Address{}, fmt.Errorf("%s is %w: %s", quoteWord(word), global.ErrMalformed, WantAddress)
	}
	return address, nil
}

const hidden = "(hidden)"

// HideKeys returns a text without anything that may be a private key: 48 hex digits or more in a row. An
// address stays, even with a few digits too many. Use it for errors that repeat what was given as an address.
func HideKeys(text string) string {
	return longHex.ReplaceAllString(text, "(hidden: it may be a private key)")
}

// quote returns a word for an error. Errors reach the log and the API, and the file may be one with secrets.
func quote(word string) string {
	mayHavePassword := strings.Contains(word, "@") || strings.Contains(word, "://")
	if mayHavePassword || !utf8.ValidString(word) { // a key may be binary
		return hidden
	}
	return fmt.Sprintf("%.80q", HideKeys(word))
}

// quoteWord is quote for a word that may be a variable of an env file. It hides a value that is no time.
func quoteWord(word string) string {
	name, value, hasValue := strings.Cut(word, "=")
	if hasValue && !isTime(value) {
		return quote(name + "=" + hidden)
	}
	return quote(word)
}
