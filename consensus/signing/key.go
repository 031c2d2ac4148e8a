// Package signing identifies a network's members, and holds a node's key. It may use cryptography and read and write
// key files, but no network and no other part of the protocol.
//
// An [Address] is a member's Ethereum address, and a [Digest] is a price's ID. [ParseAddress] and [ParseDigest] read
// them from text. [LoadOrCreateKey] and [OpenKey] return the [Key] of an embedded node. To verify a price, use
// [github.com/gossip-price/gossip-price/consensus.Verifier], which calls this package.
//
// The rest is the protocol's cryptography: EIP-712 digests, signatures and Merkle trees. Stored proofs depend on these
// formats, so they must not change. Any tool that supports EIP-712 and secp256k1 public key recovery can verify the
// signatures.
package signing

import (
	"crypto/ecdsa"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// Key is a node's secp256k1 private key, used both as its libp2p identity and to sign prices. Printing a Key
// never reveals the secret. The zero value means no key.
type Key struct {
	secret  *ecdsa.PrivateKey // nil for a remote key
	remote  Remote
	address Address
}

// Remote is a private key that stays in a KMS or HSM. It must be safe for concurrent use.
type Remote interface {
	// PublicKey returns the 33-byte compressed public key.
	PublicKey() []byte
	// Sign returns a signature that Verify accepts, or an error. It must not block for long.
	Sign(d Digest) (Signature, error)
}

// RemoteKey returns a key that signs with r. Errors wrap global.ErrMalformed.
func RemoteKey(r Remote) (Key, error) {
	address, err := PublicKeyAddress(r.PublicKey())
	if err != nil {
		return Key{}, err
	}
	return Key{remote: r, address: address}, nil
}

// GenerateKey generates a key from the system's random source.
func GenerateKey() (Key, error) {
	secret, err := crypto.GenerateKey()
	if err != nil {
		return Key{}, fmt.Errorf("generate key: %w", err)
	}
	return newKey(secret), nil
}

// ParseKey parses 64 hex digits, with an optional 0x prefix and surrounding whitespace. Errors wrap
// global.ErrMalformed and never include the input.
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
	return Key{secret: secret, address: Address(crypto.PubkeyToAddress(secret.PublicKey))}
}

// Address returns the address of the key.
func (k Key) Address() Address { return k.address }

// IsZero reports whether there is no key.
func (k Key) IsZero() bool { return k.secret == nil && k.remote == nil }

// Remote returns the signer of a remote key, or nil for a local key.
func (k Key) Remote() Remote { return k.remote }

// Secret returns the raw private key of a local key. Use it only for the libp2p identity and the key file.
func (k Key) Secret() [32]byte { return [32]byte(crypto.FromECDSA(k.secret)) }

// Sign signs a digest. The signature is low-s. With a local key, it is also deterministic (RFC 6979).
func (k Key) Sign(d Digest) (Signature, error) {
	if k.remote != nil {
		return k.remote.Sign(d)
	}
	b, err := crypto.Sign(d[:], k.secret)
	if err != nil {
		return Signature{}, fmt.Errorf("sign digest: %w", err)
	}
	sig := Signature(b)
	sig[64] += 27 // go-ethereum's recovery ID is zero-based
	return sig, nil
}

// String returns the address, so that printing a key by mistake does not leak the secret.
func (k Key) String() string { return k.address.String() }

// GoString hides the secret from %#v as String does from %v.
func (k Key) GoString() string { return "signing.Key(" + k.String() + ")" }

// Address is a signer's Ethereum address: the last 20 bytes of the keccak256 of its public key.
type Address [20]byte

// ParseAddress parses 0x followed by 40 hex digits. A mixed-case address must have a valid EIP-55 checksum,
// which catches typos. All-lowercase and all-uppercase addresses have no checksum. Errors wrap
// global.ErrMalformed.
func ParseAddress(s string) (Address, error) {
	lower := strings.ToLower(s)
	var a Address
	if err := decodeHex(a[:], lower); err != nil {
		return Address{}, fmt.Errorf("parse address: %w", err)
	}
	if s[:2] != "0x" {
		return Address{}, fmt.Errorf("parse address: %w: want the prefix 0x, not 0X", global.ErrMalformed)
	}
	mixed := s[2:] != lower[2:] && s[2:] != strings.ToUpper(s[2:])
	if mixed && a.String() != s {
		return Address{}, fmt.Errorf("parse address: %w: EIP-55 checksum does not match", global.ErrMalformed)
	}
	return a, nil
}

// PublicKeyAddress returns the address of a 33-byte compressed secp256k1 public key, the form embedded in
// libp2p peer IDs. Errors wrap global.ErrMalformed.
func PublicKeyAddress(compressed []byte) (Address, error) {
	public, err := crypto.DecompressPubkey(compressed)
	if err != nil {
		return Address{}, fmt.Errorf("decompress public key: %w: %w", global.ErrMalformed, err)
	}
	return Address(crypto.PubkeyToAddress(*public)), nil
}

// String returns the address with its EIP-55 checksum.
func (a Address) String() string {
	slot := &recentAddresses[a[0]]
	known := slot.Load()
	if known == nil || known.address != a {
		known = &checksummed{a, common.Address(a).Hex()}
		slot.Store(known)
	}
	return known.text
}

// recentAddresses caches Address.String by the first byte. A checksum costs a hash, and every row that is read or
// written has several, for the same few members.
var recentAddresses [256]atomic.Pointer[checksummed]

type checksummed struct {
	address Address
	text    string
}

// Short returns the first four bytes of String, which is how logs and metric labels identify a member.
func (a Address) Short() string { return a.String()[:10] }

// MarshalText implements encoding.TextMarshaler using String.
func (a Address) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler using ParseAddress.
func (a *Address) UnmarshalText(text []byte) (err error) {
	*a, err = ParseAddress(string(text))
	return err
}

// Compare orders addresses by their bytes; it returns -1, 0 or 1.
func (a Address) Compare(b Address) int { return common.Address(a).Cmp(common.Address(b)) }

// Signature is r || s || v, where v is 27 or 28 and s is in the lower half of the group order (EIP-2). Verify
// rejects all other encodings, so signatures are not malleable.
type Signature [65]byte

// String returns 0x followed by 130 lowercase hex digits.
func (s Signature) String() string { return encodeHex(s[:]) }

// MarshalText implements encoding.TextMarshaler using String.
func (s Signature) MarshalText() ([]byte, error) { return hexText(s[:]), nil }

// UnmarshalText parses the format that String returns. Errors wrap global.ErrMalformed.
func (s *Signature) UnmarshalText(text []byte) error {
	if err := decodeHex(s[:], string(text)); err != nil {
		return fmt.Errorf("parse signature: %w", err)
	}
	return nil
}

// halfOrder is half the secp256k1 group order (SEC 2, section 2.4.1), rounded down. It is stored as
// big-endian bytes so that string comparison gives numeric order. Using big.Int would cost as much as all the
// other work on a report's attestation.
const halfOrder = "\x7f\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff" +
	"\x5d\x57\x6e\x73\x57\xa4\x50\x1d\xdf\xe9\x2f\x46\x68\x1b\x20\xa0"

// Verify checks that s is signer's signature over the digest. Errors wrap global.ErrSignature.
func Verify(d Digest, signer Address, s Signature) error {
	// go-ethereum's recovery always accepts a high s, and accepts additional values of v when built without
	// cgo.
	if v := s[64]; v != 27 && v != 28 {
		return fmt.Errorf("verify signature: %w: v is %d, want 27 or 28", global.ErrSignature, v)
	}
	if string(s[32:64]) > halfOrder {
		return fmt.Errorf("verify signature: %w: s is too high (EIP-2)", global.ErrSignature)
	}
	s[64] -= 27 // go-ethereum's recovery ID is zero-based
	public, err := crypto.Ecrecover(d[:], s[:])
	if err != nil {
		return fmt.Errorf("verify signature: %w: %w", global.ErrSignature, err)
	}
	if got := Address(crypto.Keccak256(public[1:])[12:]); got != signer {
		return fmt.Errorf("verify signature: %w: recovered signer %s, want %s", global.ErrSignature, got, signer)
	}
	return nil
}
