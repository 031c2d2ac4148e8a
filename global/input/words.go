package input

import (
	"cmp"
	"encoding/hex"
	"log/slog"
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
)

// Bool parses true, t, yes, on and 1 as true, and false, f, no, off and 0 as false, ignoring case.
func Bool(text string) (bool, error) {
	switch strings.ToLower(Trim(text)) {
	case "true", "t", "yes", "on", "1":
		return true, nil
	case "false", "f", "no", "off", "0":
		return false, nil
	default:
		return false, malformedf("want true or false")
	}
}

// LogLevel parses debug, info, warn (or warning) and error, ignoring case.
func LogLevel(text string) (slog.Level, error) {
	text = Trim(text)
	if strings.EqualFold(text, "warning") {
		return slog.LevelWarn, nil
	}
	var level slog.Level
	if err := level.UnmarshalText([]byte(text)); err != nil {
		return 0, malformedf("want debug, info, warn or error")
	}
	return level, nil
}

// Pair parses a pair written as ETH-USD, ETH/USD or ETH_USD, ignoring case.
func Pair(text string) (price.Pair, error) {
	pair, err := price.ParsePair(strings.Map(pairCharacter, Trim(text)))
	if err != nil {
		return "", malformedf("want a pair such as ETH-USD (BASE-QUOTE, each 1 to 12 letters or digits)")
	}
	return pair, nil
}

func pairCharacter(c rune) rune {
	switch {
	case c == '/' || c == '_':
		return '-'
	case 'a' <= c && c <= 'z':
		return c - 'a' + 'A'
	default:
		return c
	}
}

const (
	keyDigits     = 64
	addressDigits = 40
	wantKey       = "want a key of 64 hex digits"
)

// Key parses a 32-byte secret key in hex, with or without 0x. Errors never include any part of the key.
func Key(text string) ([]byte, error) {
	text = strings.TrimPrefix(strings.ToLower(Trim(text)), "0x")
	_, rest := cutLeading(text, digits+"abcdef")
	switch {
	case rest != "":
		return nil, cmp.Or(CheckLiteral(text), malformedf("contains non-hex characters: "+wantKey))
	case len(text) == addressDigits:
		return nil, malformedf("got %d digits, which looks like an address: %s", len(text), wantKey)
	case len(text) != keyDigits:
		return nil, malformedf("got %d digits: %s", len(text), wantKey)
	default:
		return hex.DecodeString(text)
	}
}
