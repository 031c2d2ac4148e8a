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

// parser parses the text of a column. It must not retain the slice.
type parser[T any] = func(text []byte) (T, error)

// uncached returns a parser for values that differ from row to row.
func uncached[T any](parse func(string) (T, error)) parser[T] {
	return func(text []byte) (T, error) { return parse(string(text)) }
}

// maxCached is the maximum number of values that a cached parser remembers.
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

// repeated returns a formatter for values that the rows of a certificate share. It caches the last result.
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

// parseStoredTime parses a timestamp that starts with the year, in any time zone.
func parseStoredTime(text string) (consensus.Time, error) {
	// SQLite sorts timestamps as text, so an old row in another format could sort as the newest.
	if strings.IndexByte(text, ':') != len("2006-01-02 15") || strings.IndexByte(text, '-') != len("2006") {
		return consensus.Time{}, fmt.Errorf("timestamp %.40q: expected the format %s", text, consensus.TimeFormat)
	}
	t, err := input.Time(text)
	if err != nil {
		return consensus.Time{}, fmt.Errorf("timestamp %.40q: %w", text, err)
	}
	return consensus.Time{Time: t}, nil
}

// newSignDataFormatter returns a function that encodes signatures as JSON. It caches the last result, because
// the rows of a certificate share their signatures.
func newSignDataFormatter() func([]consensus.Attestation) string {
	var last []consensus.Attestation
	var lastText string
	return func(signData []consensus.Attestation) string {
		if lastText == "" || !slices.Equal(signData, last) {
			text, _ := json.Marshal(signData) // marshaling attestations can't fail
			last = slices.Clone(signData)
			lastText = string(text)
		}
		return lastText
	}
}

// parseSignData parses sign_data with the strict decoder of consensus.Row, which rejects unknown and
// duplicate keys.
func parseSignData(text string) ([]consensus.Attestation, error) {
	var row consensus.Row
	err := json.Unmarshal([]byte(`{"sign_data":`+text+`}`), &row)
	return row.SignData, err
}

const (
	hashOpening = `"0x`
	hashLength  = len(hashOpening) + 2*len(signing.Digest{}) + len(`"`)
)

// formatProof encodes a proof as a JSON array of hashes. Every row has a different proof, and encoding/json
// is too slow at that volume.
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

// newProofParser returns a parser for the output of formatProof, with or without the spaces that Postgres
// adds. It caches the last proof, because neighboring leaves of a Merkle tree share most of their hashes.
func newProofParser() parser[[]signing.Digest] {
	var last [cachedHashes]parsedHash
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

// cachedHashes exceeds the length of a proof for 1,000 pairs.
const cachedHashes = 16

// parsedHash caches the last hash parsed at one position in a proof.
type parsedHash struct {
	text []byte // empty until the first parse
	hash signing.Digest
}

// parse parses the quoted hash at the start of text.
func (p *parsedHash) parse(text []byte) (hash signing.Digest, err error) {
	if len(text) < hashLength || !bytes.HasPrefix(text, []byte(hashOpening)) || text[hashLength-1] != '"' {
		return hash, errors.New("proof is not an array of hashes")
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
