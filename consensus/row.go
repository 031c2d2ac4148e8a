package consensus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// Row is a row of the prices table: one pair's median, with the proof and signatures needed to verify it. Its
// JSON field names match the column names.
type Row struct {
	ID           signing.Digest   `json:"id"` // EIP-712 digest of the fields from Network to FirstSigner
	Network      string           `json:"network"`
	Pair         price.Pair       `json:"pair"`
	Price        price.Price      `json:"price"`
	RoundTime    Time             `json:"round_time"`    // whole seconds
	ObservedTime Time             `json:"observed_time"` // whole milliseconds
	FirstSigner  signing.Address  `json:"first_signer" jsonschema:"address of the member that proposed the price"`
	SignData     []Attestation    `json:"sign_data"` // sorted by signer
	Proof        []signing.Digest `json:"proof" jsonschema:"Merkle proof from the id to the signed root"`

	// The fields below are informational. The signatures do not cover them.
	Lowest         price.Price `json:"lowest" jsonschema:"lowest observed price; not signed"`
	Highest        price.Price `json:"highest" jsonschema:"highest observed price; not signed"`
	Observers      int         `json:"observers" jsonschema:"number of nodes that observed the pair; not signed"`
	LastSignedTime Time        `json:"lastsigned_time" jsonschema:"signing time by the writer's clock; not signed"`

	// CreatedTime is set by the database.
	CreatedTime Time `json:"created_time" jsonschema:"database insert time, or null if not stored; not signed"`
}

// Row returns the row for a pair, which must be in the certificate.
func (c *Certificate) Row(network string, pair price.Pair) Row {
	i := sort.Search(len(c.Answers), func(i int) bool { return c.Answers[i].Pair >= pair })
	a := &c.Answers[i]
	return Row{
		ID:             a.ID,
		Network:        network,
		Pair:           pair,
		Price:          a.Price,
		RoundTime:      Time{c.Round.Start()},
		ObservedTime:   Time{c.ObservedAt},
		FirstSigner:    c.Proposer,
		SignData:       c.Attestations,
		Proof:          c.tree.Proof(i),
		Lowest:         a.Lowest,
		Highest:        a.Highest,
		Observers:      a.Observers,
		LastSignedTime: Time{c.Completed},
	}
}

// Round returns the row's round.
func (r *Row) Round() Round { return Round(r.RoundTime.Unix()) }

// Root returns the Merkle root computed from the row's ID and proof. A valid row's signatures are over this
// root.
func (r *Row) Root() signing.Digest { return signing.RootOf(r.ID, r.Proof) }

// Verifier verifies rows using only their proofs and signatures. It caches valid signatures, because all rows
// from one certificate share them. It is not safe for concurrent use.
type Verifier struct {
	in    func(Round) (member func(signing.Address) bool, quorum int)
	cache map[signedDigest]bool // at most maxCached entries
}

// signedDigest is the key of the signature cache. It uses the digest instead of the root because a signature
// is valid on only one network.
type signedDigest struct {
	Attestation
	digest signing.Digest
}

const (
	maxCached = 4096 // signatures cached by a Verifier
	maxProof  = 20   // hashes per proof; no report has 2^20 leaves
)

// Verifier returns a Verifier that checks each row against the members and quorum of its round.
func (p *Policy) Verifier() *Verifier {
	in := func(round Round) (func(signing.Address) bool, int) {
		term := p.In(round)
		return term.Has, term.Quorum
	}
	return &Verifier{in: in, cache: map[signedDigest]bool{}}
}

// NewVerifier returns a Verifier that uses the same members and quorum for every round.
func NewVerifier(member func(signing.Address) bool, quorum int) *Verifier {
	in := func(Round) (func(signing.Address) bool, int) { return member, quorum }
	return &Verifier{in: in, cache: map[signedDigest]bool{}}
}

// Verify checks that a row is valid (rule 8.1): its ID is the digest of its contents, its signers are sorted
// and unique, every signature is valid for the Merkle root computed from the ID and proof, and the signers
// include a quorum of members.
//
// The error wraps global.ErrQuorum if the only problem is that too few signers are members. Otherwise it
// wraps global.ErrMalformed or global.ErrSignature.
func (v *Verifier) Verify(r *Row) error {
	domain := signing.NewDomain(r.Network)
	if err := r.verifyID(domain); err != nil {
		return err
	}
	if err := v.verifySignatures(domain, r); err != nil {
		return err
	}
	member, quorum := v.in(r.Round())
	if members := countMembers(r.SignData, member); members < quorum {
		return fmt.Errorf("%w: %d of the signers are members, want %d", global.ErrQuorum, members, quorum)
	}
	return nil
}

// VerifyID checks that the row's ID is the digest of its contents. It does not verify signatures, so it
// detects accidental changes but not forgeries. Errors wrap global.ErrMalformed.
func (r *Row) VerifyID() error { return r.verifyID(signing.NewDomain(r.Network)) }

func (r *Row) verifyID(domain signing.Domain) error {
	if _, err := price.ParsePair(string(r.Pair)); err != nil {
		return err
	}
	if r.Price.IsZero() {
		return fmt.Errorf("%w: price is missing or zero", global.ErrMalformed)
	}
	if err := r.checkTimes(); err != nil {
		return fmt.Errorf("%w: %w", global.ErrMalformed, err)
	}
	id := answerID(domain, r.Pair, r.Price, r.Round(), r.ObservedTime.Time, r.FirstSigner)
	if id != r.ID {
		return fmt.Errorf("%w: id does not match the row's contents, which hash to %s", global.ErrMalformed, id)
	}
	return nil
}

// checkTimes checks that the row's times can be represented exactly in its ID. Times before 1970 wrap around
// to large unsigned values, so they are out of range too.
func (r *Row) checkTimes() error {
	switch {
	case r.Round() > maxRound:
		return errors.New("round_time is missing or out of range")
	case uint64(r.ObservedTime.UnixMilli()) > maxMillis:
		return errors.New("observed_time is missing or out of range")
	case !r.RoundTime.Equal(r.Round().Start()):
		return errors.New("round_time is not a whole second")
	case !r.ObservedTime.Equal(wholeMillis(r.ObservedTime.Time)):
		return errors.New("observed_time is not a whole millisecond")
	}
	return nil
}

func (v *Verifier) verifySignatures(domain signing.Domain, r *Row) error {
	if len(r.SignData) == 0 || len(r.SignData) > MaxSigners {
		return fmt.Errorf("%w: row has %d signatures, want 1 to %d", global.ErrMalformed, len(r.SignData), MaxSigners)
	}
	if len(r.Proof) > maxProof {
		return fmt.Errorf("%w: proof has %d hashes, want at most %d", global.ErrMalformed, len(r.Proof), maxProof)
	}
	digest := PricesDigest(domain, r.Root())
	for i, a := range r.SignData {
		if i > 0 && r.SignData[i-1].Signer.Compare(a.Signer) >= 0 {
			return fmt.Errorf("%w: signers are not sorted and unique", global.ErrMalformed)
		}
		signed := signedDigest{a, digest}
		if v.cache[signed] {
			continue
		}
		if err := signing.Verify(digest, a.Signer, a.Signature); err != nil {
			return err
		}
		if len(v.cache) >= maxCached {
			clear(v.cache)
		}
		v.cache[signed] = true
	}
	return nil
}

// UnmarshalJSON decodes a row written by encoding/json or by Postgres's row_to_json. It does not verify the
// row, but it rejects JSON that parsers could interpret differently; see CheckJSON. Errors wrap
// global.ErrMalformed.
func (r *Row) UnmarshalJSON(b []byte) error {
	row, err := readRowJSON(b)
	if err != nil {
		return fmt.Errorf("read row: %w: %w", global.ErrMalformed, err)
	}
	*r = row
	return nil
}

func readRowJSON(b []byte) (Row, error) {
	if err := CheckJSON(b); err != nil {
		return Row{}, err
	}
	type row Row // has no UnmarshalJSON method, which avoids infinite recursion
	var strict struct {
		row
		Price    decimal    `json:"price"`
		Lowest   decimal    `json:"lowest"`
		Highest  decimal    `json:"highest"`
		SignData signatures `json:"sign_data"`
	}
	if err := json.Unmarshal(b, &strict); err != nil {
		return Row{}, err
	}
	if strict.SignData == nil {
		return Row{}, errors.New("no sign_data field")
	}
	r := Row(strict.row)
	r.Price = strict.Price.Price
	r.Lowest = strict.Lowest.Price
	r.Highest = strict.Highest.Price
	r.SignData = strict.SignData
	return r, nil
}

// decimal decodes a price from a JSON string or number, allowing the trailing zeros that Postgres writes. It
// rejects excess decimal places instead of rounding, because other readers would see the unrounded value.
type decimal struct{ price.Price }

func (d *decimal) UnmarshalJSON(b []byte) (err error) {
	number := string(bytes.Trim(b, `"`))
	d.Price, err = price.ParseExact(trimZeros(number))
	return err
}

func trimZeros(number string) string {
	if strings.Contains(number, ".") {
		number = strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
	}
	return number
}

// signatures decodes sign_data and rejects unknown fields (rule 8.1).
type signatures []Attestation

func (s *signatures) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode((*[]Attestation)(s))
}

// CheckJSON rejects JSON that is valid but that parsers could interpret differently (rule 8.1): duplicate
// keys, keys with characters other than a-z, 0-9 and _, numbers that do not round-trip through a float64, and
// strings that contain NUL or invalid Unicode.
func CheckJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	return checkValue(d)
}

// checkValue consumes the next value and checks it recursively.
func checkValue(d *json.Decoder) error {
	token, err := d.Token()
	if err != nil {
		return err
	}
	switch t := token.(type) {
	case json.Delim:
		return checkElements(d, t)
	case string:
		// The decoder turns invalid Unicode into U+FFFD.
		if strings.ContainsAny(t, "\x00\ufffd") {
			return fmt.Errorf("string %.40q contains NUL or invalid Unicode", t)
		}
	case json.Number:
		rounded, _ := t.Float64()
		if strconv.FormatFloat(rounded, 'f', -1, 64) != trimZeros(t.String()) {
			return fmt.Errorf("JSON parsers may round the number %.60s; write it as a string", t)
		}
	}
	return nil
}

// checkElements consumes and checks the rest of an array or object.
func checkElements(d *json.Decoder, opening json.Delim) error {
	names := map[string]bool{}
	for d.More() {
		if opening == '{' {
			token, _ := d.Token()
			name, _ := token.(string)
			if names[name] {
				return fmt.Errorf("duplicate key %.40q", name)
			}
			if strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
				return fmt.Errorf("key %.40q contains characters other than a-z, 0-9 and _", name)
			}
			names[name] = true
		}
		if err := checkValue(d); err != nil {
			return err
		}
	}
	_, err := d.Token() // the closing bracket
	return err
}

// TimeFormat is the layout of times in JSON: RFC 3339 in UTC, with milliseconds.
const TimeFormat = "2006-01-02T15:04:05.000Z"

// Time is a time.Time that is encoded in JSON using TimeFormat. The zero time is encoded as null. So is a
// year that RFC 3339 cannot represent, because otherwise one bad timestamp from a member would make a whole
// response unparseable.
type Time struct{ time.Time }

// MarshalJSON encodes the time in UTC.
func (t Time) MarshalJSON() ([]byte, error) {
	if year := t.UTC().Year(); t.IsZero() || year < 0 || year > 9999 {
		return []byte("null"), nil
	}
	return []byte(t.UTC().Format(`"` + TimeFormat + `"`)), nil
}

// UnmarshalJSON decodes an RFC 3339 time with any offset, including those written by Postgres, and converts
// it to UTC.
func (t *Time) UnmarshalJSON(b []byte) error {
	err := t.Time.UnmarshalJSON(b)
	t.Time = t.UTC()
	return err
}
