package signing

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/gossip-price/gossip-price/global"
)

// labelledKey finds the key in the output of keygen, with or without --json.
const labelledKey = `(?im)(?:^\s*private key:?\s+|"private_key"\s*:\s*")(\w+)`

func parseKeyFile(content []byte) (Key, error) {
	text, err := global.ReadText(bytes.NewReader(content), maxKeyFile)
	if err != nil {
		return Key{}, fmt.Errorf("%w: it is no short text: want a key of 64 hex digits", global.ErrMalformed)
	}
	labelled := regexp.MustCompile(labelledKey).FindStringSubmatch(text)
	keys := regexp.MustCompile(`[[:xdigit:]]{64}`).FindAllString(text, -1)
	switch {
	case labelled != nil && len(keys) > 1: // the key without a label may be the new one
		return Key{}, fmt.Errorf("%w: it has %d keys: want one", global.ErrMalformed, len(keys))
	case labelled != nil:
		return ParseKey(labelled[1])
	case strings.Contains(text, "address"):
		const want = "want the file that 'gossip-price keygen --out FILE' writes"
		return Key{}, fmt.Errorf("%w: it has an address, but no plain key: %s", global.ErrMalformed, want)
	default:
		return ParseKey(text)
	}
}
