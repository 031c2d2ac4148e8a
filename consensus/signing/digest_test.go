package signing_test

import (
	"encoding/json"
	"errors"
	"math/big"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common/math"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/signer/core/apitypes"
	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// The test hashes a struct with every kind of word, and compares the result with go-ethereum's implementation.
func TestDigestMatchesEIP712(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		network := rapid.String().Draw(t, "network")
		text := rapid.String().Draw(t, "text")
		number := rapid.Uint64().Draw(t, "number")
		who := addresses().Draw(t, "who")
		word := digests().Draw(t, "word")
		got := signing.NewDomain(network).Digest(
			"Thing(string text,uint64 number,address who,bytes32 word)",
			signing.StringWord(text), signing.UintWord(number), signing.AddressWord(who), signing.Word(word))
		want, _, err := apitypes.TypedDataAndHash(apitypes.TypedData{
			Types: apitypes.Types{
				"EIP712Domain": {{Name: "name", Type: "string"}, {Name: "version", Type: "string"}, {Name: "salt", Type: "bytes32"}},
				"Thing": {
					{Name: "text", Type: "string"},
					{Name: "number", Type: "uint64"},
					{Name: "who", Type: "address"},
					{Name: "word", Type: "bytes32"},
				},
			},
			PrimaryType: "Thing",
			Domain: apitypes.TypedDataDomain{
				Name: "gossip-price", Version: global.Version, Salt: crypto.Keccak256Hash([]byte(network)).Hex(),
			},
			Message: apitypes.TypedDataMessage{
				"text": text, "number": (*math.HexOrDecimal256)(new(big.Int).SetUint64(number)),
				"who": who.String(), "word": word[:],
			},
		})
		if err != nil || signing.Digest(want) != got {
			t.Fatalf("Digest = %s, apitypes has %x, %v", got, want, err)
		}
	})
}

func TestDigestRoundTripsAsTextAndJSON(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		d := digests().Draw(t, "digest")
		if want := "0x" + hexOf(d[:]); d.String() != want || d.Short() != want[:10] {
			t.Fatalf("String = %s, Short = %s, want %s", d, d.Short(), want)
		}
		if back, err := signing.ParseDigest(d.String()); err != nil || back != d {
			t.Fatalf("ParseDigest = %s, %v; want %s", back, err, d)
		}
		b, err := json.Marshal(d)
		var back signing.Digest
		if err != nil || json.Unmarshal(b, &back) != nil || back != d {
			t.Fatalf("JSON %s read back as %s, %v; want %s", b, back, err, d)
		}
	})
}

func TestParseDigestRejectsMalformedInput(t *testing.T) {
	t.Parallel()
	good := "0x" + strings.Repeat("ab", 32)
	for name, in := range map[string]string{
		"empty":         "",
		"no prefix":     good[2:],
		"other prefix":  "0X" + good[2:],
		"short":         good[:65],
		"odd":           good + "a",
		"long":          good + "ab",
		"upper case":    "0x" + strings.Repeat("AB", 32),
		"not hex":       good[:64] + "gg",
		"white space":   " " + good[:65],
		"non-ASCII":     good[:64] + "é",
		"sign":          "0x-" + good[3:],
		"line feed":     good[:65] + "\n",
		"zero byte":     good[:65] + "\x00",
		"prefix inside": "0x0x" + good[4:],
	} {
		d, err := signing.ParseDigest(in)
		if !errors.Is(err, global.ErrMalformed) || d != (signing.Digest{}) {
			t.Errorf("%s: ParseDigest = %s, %v; want ErrMalformed", name, d, err)
		}
	}
}
