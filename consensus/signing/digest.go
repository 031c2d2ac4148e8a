package signing

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/internal/keccak"
	"github.com/gossip-price/gossip-price/global"
)

// Digest is an EIP-712 signing hash. It also serves as the ID of the data that it commits to.
type Digest [32]byte

// ParseDigest parses 0x followed by 64 lowercase hex digits, the format that String returns. Errors wrap
// global.ErrMalformed.
func ParseDigest(s string) (Digest, error) {
	var d Digest
	if err := decodeHex(d[:], s); err != nil {
		return Digest{}, fmt.Errorf("parse digest: %w", err)
	}
	return d, nil
}

// String returns 0x followed by 64 lowercase hex digits.
func (d Digest) String() string { return encodeHex(d[:]) }

// Short returns the first four bytes in hex, which is enough to trace a price through the logs.
func (d Digest) Short() string { return encodeHex(d[:4]) }

// MarshalText implements encoding.TextMarshaler using String.
func (d Digest) MarshalText() ([]byte, error) { return hexText(d[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler using ParseDigest.
func (d *Digest) UnmarshalText(text []byte) (err error) {
	*d, err = ParseDigest(string(text))
	return err
}

// Word is one 32-byte field of an EIP-712 struct in its encoded form (EIP-712, "Definition of encodeData").
type Word [32]byte

// StringWord encodes a string as its keccak256, as EIP-712 requires for dynamic values.
func StringWord(s string) Word { return Word(crypto.Keccak256Hash([]byte(s))) }

// UintWord encodes an unsigned integer of up to 64 bits.
func UintWord(v uint64) Word {
	var w Word
	binary.BigEndian.PutUint64(w[24:], v)
	return w
}

// AddressWord encodes an address, left-padded with zeros.
func AddressWord(a Address) Word {
	var w Word
	copy(w[12:], a[:])
	return w
}

// Domain is the EIP-712 domain separator of one network. A signature is valid in only one domain.
type Domain struct{ separator [32]byte }

// NewDomain returns the domain of a network: EIP712Domain(string name,string version,bytes32 salt) with name
// "gossip-price", version "2" and salt keccak256(network).
func NewDomain(network string) Domain {
	return Domain{hashStruct("EIP712Domain(string name,string version,bytes32 salt)",
		StringWord(global.Name), StringWord(global.Version), StringWord(network))}
}

// Digest returns the signing hash of a struct in this domain: keccak256(0x1901 || separator || hashStruct).
// encodeType is the EIP-712 type string, such as "Price(string pair,uint256 price)".
func (d Domain) Digest(encodeType string, fields ...Word) Digest {
	message := d.appendMessage(nil, hashStruct(encodeType, fields...))
	return Digest(crypto.Keccak256Hash(message))
}

// Digests fills digests with the signing hashes of many structs of the same type. It is much faster than
// calling [Domain.Digest] for each. fields must append the fields of struct i to the empty list it is given.
func (d Domain) Digests(digests []Digest, encodeType string, fields func(list []Word, i int) []Word) {
	typeHash := StringWord(encodeType)
	var list []Word
	keccak.SumEach(digests, func(buffer []byte, i int) []byte {
		list = fields(list[:0], i)
		return appendStruct(buffer, typeHash, list)
	})
	keccak.SumEach(digests, func(buffer []byte, i int) []byte { return d.appendMessage(buffer, digests[i]) })
}

func (d Domain) appendMessage(buffer []byte, structHash [32]byte) []byte {
	buffer = append(buffer, 0x19, 0x01)
	buffer = append(buffer, d.separator[:]...)
	return append(buffer, structHash[:]...)
}

func hashStruct(encodeType string, fields ...Word) [32]byte {
	buffer := make([]byte, 0, len(Word{})*(1+len(fields)))
	return crypto.Keccak256Hash(appendStruct(buffer, StringWord(encodeType), fields))
}

func appendStruct(buffer []byte, typeHash Word, fields []Word) []byte {
	buffer = append(buffer, typeHash[:]...)
	for i := range fields {
		buffer = append(buffer, fields[i][:]...)
	}
	return buffer
}

func encodeHex(b []byte) string { return string(hexText(b)) }

func hexText(b []byte) []byte {
	return hex.AppendEncode(append(make([]byte, 0, 2+2*len(b)), "0x"...), b)
}

// decodeHex decodes s into dst. It accepts only the canonical form: 0x prefix, lowercase, exact length.
func decodeHex(dst []byte, s string) error {
	if len(s) == 2+2*len(dst) && s[:2] == "0x" && !strings.ContainsAny(s, "ABCDEF") {
		if _, err := hex.Decode(dst, []byte(s[2:])); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%w: want 0x followed by %d lowercase hex digits", global.ErrMalformed, 2*len(dst))
}
