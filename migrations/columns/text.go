package columns

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

// parser reads the text of a column. It must not keep the bytes.
type parser[T any] = func(text []byte) (T, error)

// uncached returns a parser for values that differ from row to row.
func uncached[T any](parse func(string) (T, error)) parser[T] {
	return func(text []byte) (T, error) { return parse(string(text)) }
}

// maxCached bounds the values that a cached parser remembers.
const maxCached = 1024

// cached returns a parser for values that the rows of a certificate share. It parses each text once.
func cached[T any](parse func(string) (T, error)) parser[T] {
	cache := map[string]T{}
	return func(text []byte) (T, error) {
		if value, known := cache[string(text)]; known {
			return value, nil
		}
		value, err := parse(string(text))
		if err != nil {
			return value, err
		}
		if len(cache) >= maxCached {
			clear(cache)
		}
		cache[string(text)] = value
		return value, nil
	}
}

// repeated returns a formatter for values that the rows of a certificate share. It remembers the last one.
func repeated[T comparable](format func(T) string) func(T) string {
	var last T
	var lastText string
	return func(value T) string {
		if lastText == "" || value != last {
			last = value
			lastText = format(value)
		}
		return lastText
	}
}

func formatString[T ~string](value T) string { return string(value) }

func parseString(text []byte) (string, error) { return string(text), nil }

func formatTime(t consensus.Time) string { return t.UTC().Format(consensus.TimeFormat) }

// parseStoredTime reads a time that begins with the year, in any zone.
func parseStoredTime(text string) (consensus.Time, error) {
	// SQLite sorts times as text. In another form, an old row could pass for the newest.
	if strings.IndexByte(text, ':') != len("2006-01-02 15") || strings.IndexByte(text, '-') != len("2006") {
		return consensus.Time{}, fmt.Errorf("time %.40q: want the form %s", text, consensus.TimeFormat)
	}
	t, err := input.Time(text)
	if err != nil {
		return consensus.Time{}, fmt.Errorf("time %.40q: %w", text, err)
	}
	return consensus.Time{Time: t}, nil
}

// newSignDataFormatter returns a function that writes signatures as JSON. It remembers the last ones, because
// the rows of a certificate share them.
func newSignDataFormatter() func([]consensus.Attestation) string {
	var last []consensus.Attestation
	var lastText string
	return func(signData []consensus.Attestation) string {
		if lastText == "" || !slices.Equal(signData, last) {
			text, _ := json.Marshal(signData) // attestations have no value that fails
			last = slices.Clone(signData)
			lastText = string(text)
		}
		return lastText
	}
}

// parseSignData reads sign_data by the rules of consensus.Row: no other names, and none twice.
func parseSignData(text string) ([]consensus.Attestation, error) {
	var row consensus.Row
	err := json.Unmarshal([]byte(`{"sign_data":`+text+`}`), &row)
	return row.SignData, err
}

const (
	hashOpening = `"0x`
	hashLength  = len(hashOpening) + 2*len(signing.Digest{}) + len(`"`)
)

// formatProof writes a JSON array of hashes. Each row has its own, and encoding/json is too slow for so many.
func formatProof(proof []signing.Digest) string {
	text := make([]byte, 0, len(proof)*(hashLength+len(","))+len("[]"))
	text = append(text, '[')
	for i := range proof {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(text, hashOpening...)
		text = hex.AppendEncode(text, proof[i][:])
		text = append(text, '"')
	}
	text = append(text, ']')
	return string(text)
}

// newProofParser returns a parser for what formatProof writes, also with the spaces that Postgres adds. It
// remembers the last proof, because neighbours in a tree have most hashes in common.
func newProofParser() parser[[]signing.Digest] {
	var last [rememberedHashes]parsedHash
	return func(text []byte) ([]signing.Digest, error) {
		text = bytes.TrimPrefix(text, []byte("["))
		text = bytes.TrimSuffix(text, []byte("]"))
		proof := make([]signing.Digest, 0, len(text)/hashLength)
		for len(text) > 0 {
			hash, err := last[len(proof)%len(last)].parse(text)
			if err != nil {
				return nil, err
			}
			proof = append(proof, hash)
			text = bytes.TrimLeft(text[hashLength:], ", ")
		}
		return proof, nil
	}
}

// rememberedHashes is more than a proof of 1,000 pairs has.
const rememberedHashes = 16

// parsedHash is the hash that was last read at one position of a proof.
type parsedHash struct {
	text []byte // empty: none
	hash signing.Digest
}

// parse reads the hash with which a text begins.
func (p *parsedHash) parse(text []byte) (hash signing.Digest, err error) {
	if len(text) < hashLength || !bytes.HasPrefix(text, []byte(hashOpening)) || text[hashLength-1] != '"' {
		return hash, errors.New("proof is no list of hashes")
	}
	digits := text[len(hashOpening) : hashLength-1]
	if bytes.Equal(digits, p.text) {
		return p.hash, nil
	}
	if _, err := hex.Decode(hash[:], digits); err != nil {
		return hash, err
	}
	p.text = append(p.text[:0], digits...)
	p.hash = hash
	return hash, nil
}
