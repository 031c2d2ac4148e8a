package input

import (
	"cmp"
	"encoding/hex"
	"strings"
)

const (
	keyDigits     = 64
	addressDigits = 40
	wantKey       = "want a key of 64 hex digits"
)

// Key reads the 32 bytes of a secret key from hex digits, with or without 0x. No error shows a part of it.
func Key(text string) ([]byte, error) {
	text = strings.TrimPrefix(strings.ToLower(Trim(text)), "0x")
	_, rest := cutLeading(text, digits+"abcdef")
	switch {
	case rest != "":
		return nil, cmp.Or(CheckLiteral(text), refuse("it has other characters than hex digits: "+wantKey))
	case len(text) == addressDigits:
		return nil, refuse("it has %d digits, like an address: %s", len(text), wantKey)
	case len(text) != keyDigits:
		return nil, refuse("it has %d digits: %s", len(text), wantKey)
	default:
		return hex.DecodeString(text)
	}
}
