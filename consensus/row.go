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

// Row is a row of the table prices: one answer, with all that proves it. Its JSON has the names of the
// columns.
type Row struct {
	ID           signing.Digest   `json:"id"` // the digest of the fields from Network to FirstSigner
	Network      string           `json:"network"`
	Pair         price.Pair       `json:"pair"`
	Price        price.Price      `json:"price"`
	RoundTime    Time             `json:"round_time"`    // whole seconds
	ObservedTime Time             `json:"observed_time"` // whole milliseconds
	FirstSigner  signing.Address  `json:"first_signer" jsonschema:"who proposed the answer"`
	SignData     []Attestation    `json:"sign_data"` // ascending by signer
	Proof        []signing.Digest `json:"proof" jsonschema:"the hashes from the id to the root that was signed"`

	// The signatures do not cover the fields below. They are for people.
	Lowest         price.Price `json:"lowest" jsonschema:"of the observations; not signed"`
	Highest        price.Price `json:"highest" jsonschema:"of the observations; not signed"`
	Observers      int         `json:"observers" jsonschema:"how many had the pair; not signed"`
	LastSignedTime Time        `json:"lastsigned_time" jsonschema:"by the writer's clock; not signed"`

	// CreatedTime is set by the price store.
	CreatedTime Time `json:"created_time" jsonschema:"by the store's clock, null: not stored; not signed"`
}

// Row returns the row of one of the certificate's pairs.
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

// Round returns the round of the row.
func (r *Row) Round() Round { return Round(r.RoundTime.Unix()) }

// Root returns the root that the row's proof leads to, which its signers must have signed.
func (r *Row) Root() signing.Digest { return signing.RootOf(r.ID, r.Proof) }

// Verifier checks rows by their proofs and signatures alone. It remembers good signatures, because all rows
// of a certificate have the same ones. It is not safe for concurrent use.
type Verifier struct {
	in   func(Round) (member func(signing.Address) bool, quorum int)
	good map[signedDigest]bool // at most maxGood
}

// signedDigest has the digest and not the root, because a signature counts for one network only.
type signedDigest struct {
	Attestation
	digest signing.Digest
}

const (
	maxGood  = 4096 // signatures that a Verifier remembers
	maxProof = 20   // hashes of a proof: no report has 2^20 leaves
)

// Verifier returns a Verifier that checks each row by the members and the quorum of its round.
func (p *Policy) Verifier() *Verifier {
	in := func(round Round) (func(signing.Address) bool, int) {
		term := p.In(round)
		return term.Has, term.Quorum
	}
	return &Verifier{in: in, good: map[signedDigest]bool{}}
}

// NewVerifier returns a Verifier for members and a quorum that are the same in all rounds.
func NewVerifier(member func(signing.Address) bool, quorum int) *Verifier {
	in := func(Round) (func(signing.Address) bool, int) { return member, quorum }
	return &Verifier{in: in, good: map[signedDigest]bool{}}
}

// Verify checks that the row's id is the digest of its content, `proof` leads from the id to a root,
// each signature in `sign_data` is its signer's over that root, the signers ascend, and quorum signers are
// members (rule 8.1). Errors wrap global.ErrMalformed or global.ErrSignature if the row is false, and
// global.ErrQuorum if only members are missing.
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

// VerifyID returns an error that wraps global.ErrMalformed unless the id is the digest of the content. It
// checks no signature, so it only finds rows that were changed by accident.
func (r *Row) VerifyID() error { return r.verifyID(signing.NewDomain(r.Network)) }

func (r *Row) verifyID(domain signing.Domain) error {
	if _, err := price.ParsePair(string(r.Pair)); err != nil {
		return err
	}
	if r.Price.IsZero() || !r.hasValidTimes() {
		return fmt.Errorf("%w: price or time out of range", global.ErrMalformed)
	}
	id := answerID(domain, r.Pair, r.Price, r.Round(), r.ObservedTime.Time, r.FirstSigner)
	if id != r.ID {
		return fmt.Errorf("%w: the id is not the digest of the content, which is %s", global.ErrMalformed, id)
	}
	return nil
}

func (r *Row) hasValidTimes() bool {
	// Times before 1970 become unsigned numbers that are too large.
	if r.Round() > maxRound || uint64(r.ObservedTime.UnixMilli()) > maxMillis {
		return false
	}
	// The id would not cover finer fractions.
	return r.RoundTime.Equal(r.Round().Start()) && r.ObservedTime.Equal(wholeMillis(r.ObservedTime.Time))
}

func (v *Verifier) verifySignatures(domain signing.Domain, r *Row) error {
	if len(r.SignData) == 0 || len(r.SignData) > MaxSigners || len(r.Proof) > maxProof {
		return fmt.Errorf("%w: %d signatures and %d hashes of proof",
			global.ErrMalformed, len(r.SignData), len(r.Proof))
	}
	digest := PricesDigest(domain, r.Root())
	for i, a := range r.SignData {
		if i > 0 && r.SignData[i-1].Signer.Compare(a.Signer) >= 0 {
			return fmt.Errorf("%w: signers do not ascend", global.ErrMalformed)
		}
		signed := signedDigest{a, digest}
		if v.good[signed] {
			continue
		}
		if err := signing.Verify(digest, a.Signer, a.Signature); err != nil {
			return err
		}
		if len(v.good) >= maxGood {
			clear(v.good)
		}
		v.good[signed] = true
	}
	return nil
}

// UnmarshalJSON reads what encoding/json or row_to_json of Postgres writes. It verifies nothing, but takes
// only what every JSON reader understands alike: see CheckJSON. Errors wrap global.ErrMalformed.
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
	type row Row // drops UnmarshalJSON, which would call itself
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
		return Row{}, errors.New("there is no sign_data")
	}
	r := Row(strict.row)
	r.Price = strict.Price.Price
	r.Lowest = strict.Lowest.Price
	r.Highest = strict.Highest.Price
	r.SignData = strict.SignData
	return r, nil
}

// decimal is a price in JSON: a string, or a number with trailing zeros as Postgres writes it. More decimals
// than a Price keeps are refused, because other readers would not round them.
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

// signatures refuse any other name inside `sign_data` (rule 8.1).
type signatures []Attestation

func (s *signatures) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode((*[]Attestation)(s))
}

// CheckJSON refuses valid JSON that readers disagree about: names that are there twice or have other
// characters than small letters, digits and _, numbers that a float64 rounds, and text that is not Unicode
// (rule 8.1).
func CheckJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	return checkValue(d)
}

// checkValue consumes and checks the next value, with all values inside it.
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
			return fmt.Errorf("%.40q is not Unicode text", t)
		}
	case json.Number:
		rounded, _ := t.Float64()
		if strconv.FormatFloat(rounded, 'f', -1, 64) != trimZeros(t.String()) {
			return fmt.Errorf("many programs round the number %.60s: write it as text", t)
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
				return fmt.Errorf("%.40q is there twice", name)
			}
			if strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
				return fmt.Errorf("the name %.40q has other characters than a-z, 0-9 and _", name)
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

// TimeFormat is how times are written in JSON: RFC 3339, UTC, milliseconds.
const TimeFormat = "2006-01-02T15:04:05.000Z"

// Time is an instant that JSON has in TimeFormat. The zero time is null. So is a year outside RFC 3339:
// otherwise one false time from a member would make a whole response unreadable.
type Time struct{ time.Time }

// MarshalJSON writes the instant in UTC.
func (t Time) MarshalJSON() ([]byte, error) {
	if year := t.UTC().Year(); t.IsZero() || year < 0 || year > 9999 {
		return []byte("null"), nil
	}
	return []byte(t.UTC().Format(`"` + TimeFormat + `"`)), nil
}

// UnmarshalJSON reads RFC 3339 with any offset, as Postgres writes it too.
func (t *Time) UnmarshalJSON(b []byte) error {
	err := t.Time.UnmarshalJSON(b)
	t.Time = t.UTC()
	return err
}
