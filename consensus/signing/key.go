// Package signing is the cryptography of the protocol: keys and addresses, EIP-712 digests, signatures and
// their recovery. All of it is frozen with the stored proofs: any tool that knows EIP-712 and secp256k1
// recovery can check what this package made.
package signing

import (
	"crypto/ecdsa"
	"fmt"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// Key is a node's secp256k1 key: its libp2p identity and its Ethereum signer. It never prints its secret. The
// zero value is no key.
type Key struct {
	secret  *ecdsa.PrivateKey
	address Address
}

// GenerateKey makes a key from the system's random source.
func GenerateKey() (Key, error) {
	secret, err := crypto.GenerateKey()
	if err != nil {
		return Key{}, fmt.Errorf("generate key: %w", err)
	}
	return newKey(secret), nil
}

// ParseKey reads 64 hex digits with or without 0x before them and blanks around them. Errors wrap
// global.ErrMalformed and never show the input.
func ParseKey(s string) (Key, error) {
	b, err := input.Key(s)
	if err != nil {
		return Key{}, fmt.Errorf("parse key: %w", err)
	}
	secret, err := crypto.ToECDSA(b)
	if err != nil {
		return Key{}, fmt.Errorf("parse key: %w: not a secp256k1 key", global.ErrMalformed)
	}
	return newKey(secret), nil
}

func newKey(secret *ecdsa.PrivateKey) Key {
	return Key{secret, Address(crypto.PubkeyToAddress(secret.PublicKey))}
}

// Address returns the address of the key.
func (k Key) Address() Address { return k.address }

// IsZero reports whether there is no key.
func (k Key) IsZero() bool { return k.secret == nil }

// Secret returns the 32 bytes of the secret, for the libp2p identity and the key file only.
func (k Key) Secret() [32]byte { return [32]byte(crypto.FromECDSA(k.secret)) }

// Sign signs a digest. The signature is deterministic (RFC 6979) and low-s.
func (k Key) Sign(d Digest) (Signature, error) {
	b, err := crypto.Sign(d[:], k.secret)
	if err != nil {
		return Signature{}, fmt.Errorf("sign digest: %w", err)
	}
	sig := Signature(b)
	sig[64] += 27 // go-ethereum counts the recovery id from 0
	return sig, nil
}

// String returns the address, so that a key that is printed by mistake shows nothing secret.
func (k Key) String() string { return k.address.String() }

// GoString hides the secret from %#v as String does from %v.
func (k Key) GoString() string { return "signing.Key(" + k.String() + ")" }

// Address names a signer: the last 20 bytes of the keccak256 of its public key, as Ethereum has it.
type Address [20]byte

// ParseAddress reads 0x and 40 hex digits. Digits of mixed case must carry the right EIP-55 checksum, which
// catches typing errors; all-lower and all-upper ones carry none. Errors wrap global.ErrMalformed.
func ParseAddress(s string) (Address, error) {
	lower := strings.ToLower(s)
	var a Address
	if err := decodeHex(a[:], lower); err != nil {
		return Address{}, fmt.Errorf("parse address: %w", err)
	}
	mixed := s[2:] != lower[2:] && s[2:] != strings.ToUpper(s[2:])
	if s[:2] != "0x" || (mixed && a.String() != s) {
		return Address{}, fmt.Errorf("parse address: %w: EIP-55 checksum does not match", global.ErrMalformed)
	}
	return a, nil
}

// PublicKeyAddress returns the address of a compressed secp256k1 public key of 33 bytes, as libp2p peer IDs
// carry it. Errors wrap global.ErrMalformed.
func PublicKeyAddress(compressed []byte) (Address, error) {
	public, err := crypto.DecompressPubkey(compressed)
	if err != nil {
		return Address{}, fmt.Errorf("decompress public key: %w: %w", global.ErrMalformed, err)
	}
	return Address(crypto.PubkeyToAddress(*public)), nil
}

// String returns the address with its EIP-55 checksum.
func (a Address) String() string { return common.Address(a).Hex() }

// Short returns the first four bytes as String writes them: how logs and labels of metrics name a member.
func (a Address) Short() string { return a.String()[:10] }

// MarshalText implements encoding.TextMarshaler with String's form.
func (a Address) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler with ParseAddress's form and errors.
func (a *Address) UnmarshalText(text []byte) (err error) {
	*a, err = ParseAddress(string(text))
	return err
}

// Compare orders addresses by their bytes; it returns -1, 0 or 1.
func (a Address) Compare(b Address) int { return common.Address(a).Cmp(common.Address(b)) }

// Signature is r || s || v with v 27 or 28 and s in the lower half of the group order (EIP-2): Verify refuses
// every other form of the same signature, so that a signature has one spelling.
type Signature [65]byte

// String returns 0x and 130 lower-case hex digits.
func (s Signature) String() string { return encodeHex(s[:]) }

// MarshalText implements encoding.TextMarshaler with String's form.
func (s Signature) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads the form that String writes. Anything else wraps global.ErrMalformed.
func (s *Signature) UnmarshalText(text []byte) error {
	if err := decodeHex(s[:], string(text)); err != nil {
		return fmt.Errorf("parse signature: %w", err)
	}
	return nil
}

// halfOrder is half the group order of secp256k1 (SEC 2, section 2.4.1), rounded down, as big-endian bytes,
// which compare as the numbers do. big.Int would take as long as all other work on a report's attestation.
const halfOrder = "\x7f\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff" +
	"\x5d\x57\x6e\x73\x57\xa4\x50\x1d\xdf\xe9\x2f\x46\x68\x1b\x20\xa0"

// Verify checks that signer made the signature over the digest. Errors wrap global.ErrSignature.
func Verify(d Digest, signer Address, s Signature) error {
	// go-ethereum's recovery accepts high s in all builds, and further values of v without cgo.
	v := s[64]
	highS := string(s[32:64]) > halfOrder
	if (v != 27 && v != 28) || highS {
		return fmt.Errorf("verify signature: %w: v is %d, want 27 or 28, or s is not low", global.ErrSignature, v)
	}
	s[64] -= 27 // go-ethereum counts the recovery id from 0
	public, err := crypto.Ecrecover(d[:], s[:])
	if err != nil {
		return fmt.Errorf("verify signature: %w: %w", global.ErrSignature, err)
	}
	if got := Address(crypto.Keccak256(public[1:])[12:]); got != signer {
		return fmt.Errorf("verify signature: %w: made by %s, not by %s", global.ErrSignature, got, signer)
	}
	return nil
}
