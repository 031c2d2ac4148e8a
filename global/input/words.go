package input

import (
	"cmp"
	"encoding/hex"
	"log/slog"
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
)

// Bool reads true, t, yes, on and 1, and their opposites, in any letter case.
func Bool(text string) (bool, error) {
	switch strings.ToLower(Trim(text)) {
	case "true", "t", "yes", "on", "1":
		return true, nil
	case "false", "f", "no", "off", "0":
		return false, nil
	default:
		return false, refuse("want true or false")
	}
}

// LogLevel reads debug, info, warn or warning, and error, in any letter case.
func LogLevel(text string) (slog.Level, error) {
	text = Trim(text)
	if strings.EqualFold(text, "warning") {
		return slog.LevelWarn, nil
	}
	var level slog.Level
	if err := level.UnmarshalText([]byte(text)); err != nil {
		return 0, refuse("want debug, info, warn or error")
	}
	return level, nil
}

// Pair reads ETH-USD, ETH/USD or ETH_USD, in any letter case.
func Pair(text string) (price.Pair, error) {
	pair, err := price.ParsePair(strings.Map(pairCharacter, Trim(text)))
	if err != nil {
		return "", refuse("want a pair such as ETH-USD: BASE-QUOTE, 1 to 12 letters or digits each")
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
