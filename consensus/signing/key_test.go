package signing_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"regexp"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

func TestParseKeyAcceptsPrefixAndUpperCase(t *testing.T) {
	t.Parallel()
	for _, in := range []string{anvilSecret, "0x" + anvilSecret, strings.ToUpper(anvilSecret)} {
		k, err := signing.ParseKey(in)
		secret := k.Secret()
		if err != nil || k.IsZero() || k.Address().String() != anvilAddress || hexOf(secret[:]) != anvilSecret {
			t.Errorf("ParseKey(%q) = %s, %v; want %s", in, k, err, anvilAddress)
		}
	}
}

func TestParseKeyRejectsMalformedInput(t *testing.T) {
	t.Parallel()
	n := crypto.S256().Params().N
	for name, in := range map[string]string{
		"empty": "", "prefix alone": "0x", "short": anvilSecret[:62], "odd": anvilSecret[:63], "long": anvilSecret + "00",
		"not hex": strings.Repeat("xy", 32), "two prefixes": "0x0x" + anvilSecret, "comment": anvilSecret + " #",
		"zero": strings.Repeat("00", 32), "n": hexOf(n.Bytes()),
		"n + 1": hexOf(new(big.Int).Add(n, big.NewInt(1)).Bytes()), "2^256 - 1": hexOf(ones(32)),
	} {
		k, err := signing.ParseKey(in)
		if !errors.Is(err, global.ErrMalformed) || !k.IsZero() {
			t.Fatalf("%s: ParseKey = %s, %v; want ErrMalformed", name, k, err)
		}
		if len(in) > 8 && strings.Contains(err.Error(), in[:8]) {
			t.Errorf("%s: the error leaks the input: %v", name, err)
		}
	}
}

func TestGenerateKeyReturnsDistinctKeys(t *testing.T) {
	t.Parallel()
	a, errA := signing.GenerateKey()
	b, errB := signing.GenerateKey()
	if err := errors.Join(errA, errB); err != nil || a.Address() == b.Address() || a.IsZero() {
		t.Fatalf("GenerateKey = %s, %s, %v; want two different keys", a, b, err)
	}
	if !(signing.Key{}).IsZero() {
		t.Error("Key{}.IsZero() = false, want true")
	}
}

// holder is a struct through which a key might be printed by mistake.
type holder struct {
	Key     signing.Key
	Pointer *signing.Key
	hidden  signing.Key
}

func TestKeyNeverPrintsItsSecret(t *testing.T) {
	t.Parallel()
	k := anvilKey(t)
	var out bytes.Buffer
	for _, v := range []any{k, &k, holder{k, &k, k}, &holder{k, &k, k}, []signing.Key{k}, map[string]signing.Key{"k": k}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%X", "%d", "%o", "%b", "%p", "%T"} {
			fmt.Fprintf(&out, verb+"\n", v)
		}
		b, err := json.Marshal(v)
		fmt.Fprintln(&out, v, string(b), err)
		slog.New(slog.NewTextHandler(&out, nil)).Info("text", "key", v)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("json", "key", v)
	}
	if !strings.Contains(out.String(), anvilAddress) {
		t.Errorf("the output doesn't contain the key's address %s", anvilAddress)
	}
	secret := k.Secret()
	printed := strings.ToLower(out.String())
	for form, s := range map[string]string{
		"hex":            anvilSecret,
		"decimal":        new(big.Int).SetBytes(secret[:]).String(),
		"octal":          new(big.Int).SetBytes(secret[:]).Text(8),
		"binary":         new(big.Int).SetBytes(secret[:]).Text(2),
		"a byte list":    strings.Trim(fmt.Sprint(secret), "[]"),
		"a decimal word": new(big.Int).SetBytes(secret[24:]).String(),
		"a hex word":     hexOf(secret[24:]),
	} {
		if strings.Contains(printed, s) {
			t.Errorf("the secret is printed as %s", form)
		}
	}
	if s := fmt.Sprintf("%#v", k); s != "signing.Key("+anvilAddress+")" {
		t.Errorf("%%#v = %s, want signing.Key(%s)", s, anvilAddress)
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	k, d := anvilKey(t), signing.Digest{1}
	good := sign(t, k, d)
	_, prefixErr := signing.ParseAddress("0X" + anvilAddress[2:])
	for want, err := range map[string]error{
		`prefix.*\b0x\b`:    prefixErr,
		`\bv\b.*29.*27.*28`: signing.Verify(d, k.Address(), with(good, 64, 29)),
		`EIP-2\b`:           signing.Verify(d, k.Address(), highS(good)),
		`regular file`:      signing.CheckKeyFile(t.TempDir()),
		`4097 bytes.*4096`:  signing.CheckKeyFile(write(t, strings.Repeat(" ", 4097))),
	} {
		if err == nil || !regexp.MustCompile(want).MatchString(err.Error()) {
			t.Errorf("got %v, want an error matching %q", err, want)
		}
	}
}
