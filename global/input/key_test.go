package input_test

import (
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global/input"
)

func TestKeyAcceptsOnly32BytesOfHex(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		key := rapid.SliceOfN(rapid.Byte(), 32, 32).Draw(t, "key")
		for _, format := range []string{"%x", "%#x\r\n", "\ufeff %#X"} {
			if got, err := input.Key(fmt.Sprintf(format, key)); !bytes.Equal(got, key) {
				t.Fatalf("format %q: got %x (error: %v), want %x", format, got, err, key)
			}
		}
		for format, cause := range map[string]string{
			"%x0":      "65 digits",
			"%#.20x":   "address",
			"'%x'":     "quote",
			"%x # old": "comment",
			"key=%x":   "non-hex characters",
		} {
			if _, err := input.Key(fmt.Sprintf(format, key)); !namesCause(err, cause) {
				t.Fatalf("%q: %v, want %s", format, err, cause)
			}
		}
	})
}
