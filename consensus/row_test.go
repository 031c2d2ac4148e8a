package consensus_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/forge"
)

// These rows can be expressed in JSON, but most of them must not verify.
func TestVerifyRejectsInvalidRows(t *testing.T) {
	t.Parallel()
	v := readVectors(t)
	anySigner := func(signing.Address) bool { return true }
	signers := v.rows(t)[0].SignData
	type row = consensus.Row
	for name, c := range map[string]struct {
		change func(r *row)
		want   error
	}{
		"valid":            {func(*row) {}, nil},
		"another network":  {func(r *row) { r.Network = "main" }, global.ErrMalformed},
		"no signature":     {func(r *row) { r.SignData = nil }, global.ErrMalformed},
		"two signatures":   {func(r *row) { r.SignData = r.SignData[:2] }, global.ErrQuorum},
		"signers descend":  {func(r *row) { slices.Reverse(r.SignData) }, global.ErrMalformed},
		"a signer twice":   {func(r *row) { r.SignData[1] = r.SignData[0] }, global.ErrMalformed},
		"wrong signature":  {func(r *row) { r.SignData[0].Signature = r.SignData[1].Signature }, global.ErrSignature},
		"a shorter proof":  {func(r *row) { r.Proof = r.Proof[1:] }, global.ErrSignature},
		"too long a proof": {func(r *row) { r.Proof = make([]signing.Digest, 21) }, global.ErrMalformed},
		"no price":         {func(r *row) { r.Price = price.Price{} }, global.ErrMalformed},
		"no pair":          {func(r *row) { r.Pair = "" }, global.ErrMalformed},
		"half a second":    {func(r *row) { r.RoundTime.Time = r.RoundTime.Add(time.Second / 2) }, global.ErrMalformed},
		"a microsecond":    {func(r *row) { r.ObservedTime.Time = r.ObservedTime.Add(1000) }, global.ErrMalformed},
		"before 1970":      {func(r *row) { r.RoundTime.Time = time.Unix(-600, 0) }, global.ErrMalformed},
		"unsigned columns": {func(r *row) { r.Observers, r.CreatedTime = 99, consensus.Time{} }, nil},
	} {
		verifier := consensus.NewVerifier(anySigner, 3)
		other := v.rows(t)[1]
		_ = verifier.Verify(&other) // the verifier remembers its signatures
		r := v.rows(t)[0]
		r.SignData = slices.Clone(r.SignData)
		c.change(&r)
		if err := verifier.Verify(&r); !errors.Is(err, c.want) || (c.want == nil && err != nil) {
			t.Errorf("%s: Verify = %v, want %v", name, err, c.want)
		}
	}
	r := v.rows(t)[0]
	others := func(a signing.Address) bool { return a != signers[0].Signer }
	if err := consensus.NewVerifier(others, 3).Verify(&r); !errors.Is(err, global.ErrQuorum) {
		t.Errorf("quorum 3, one signer isn't a member: Verify = %v, want ErrQuorum", err)
	}
	if err := consensus.NewVerifier(others, 2).Verify(&r); err != nil {
		t.Errorf("quorum 2, one signer isn't a member: Verify = %v, want nil", err)
	}
}

// Signatures over a root on one network don't count for another network's row with the same root.
func TestVerifyRejectsSignaturesFromAnotherNetwork(t *testing.T) {
	t.Parallel()
	v := readVectors(t)
	r := v.rows(t)[0]
	other := r
	other.Network = "main"
	other.ID = signing.NewDomain(other.Network).Digest(
		"Price(string pair,uint256 price,uint64 round,uint64 observedAt,address proposer)",
		signing.StringWord(string(r.Pair)), r.Price.Word(), signing.UintWord(uint64(r.Round())),
		signing.UintWord(uint64(r.ObservedTime.UnixMilli())), signing.AddressWord(r.FirstSigner))
	r.Proof, other.Proof = []signing.Digest{other.ID}, []signing.Digest{r.ID}
	key := forge.Keys(t, 1)[0]
	signature := forge.New(t, v.Network).Attestation(key, r.Root()).GetSignature()
	r.SignData = []consensus.Attestation{{Signer: key.Address(), Signature: signing.Signature(signature)}}
	other.SignData = r.SignData
	verifier := consensus.NewVerifier(func(signing.Address) bool { return true }, 1)
	if err := verifier.Verify(&r); err != nil {
		t.Errorf("row of the signed network: Verify = %v, want nil", err)
	}
	if err := verifier.Verify(&other); !errors.Is(err, global.ErrSignature) {
		t.Errorf("row of another network: Verify = %v, want ErrSignature", err)
	}
}

// rowTexts returns variations of a valid row's JSON, and whether each must be accepted. JSON that parsers disagree
// about must be rejected.
func rowTexts(t testing.TB) map[string]bool {
	t.Helper()
	good := string(readVectors(t).Rows[0])
	texts := map[string]bool{good: true, `[]`: false, `null`: false, good[:len(good)/2]: false, good + "}": false}
	const signer = `"signer": "0x15EA467ECa34d7B723eb2e60aD1976137346ab49"`
	for _, c := range []struct {
		old, new string
		accepted bool
	}{
		{`"price": "97511.99"`, `"price": 97511.990000000000000000`, true}, // as Postgres prints it
		{`"price": "97511.99"`, `"price": "97511.990"`, true},
		{`"2027-01-15T08:00:00.000Z"`, `"2027-01-15T10:00:00+02:00"`, true},
		{`"network"`, `"comment": {"a": [1]}, "network"`, true},
		{`"created_time": "2027-01-15T08:00:31.130Z"`, `"created_time": null`, true},
		// Parsers differ on duplicate keys: some use the first and some the last. Some ignore case, and some stop at
		// NUL.
		{`"price"`, `"price": "1", "price"`, false},
		{`"price": "97511.99"`, `"price": "97511.99", "price": "1"`, false},
		{`"price"`, `"Price": "1", "price"`, false},
		{`"price"`, `"PRICE"`, false},
		{`"price"`, `"price\u0000": "1", "price"`, false},
		{`"price"`, `"pr\u0069ce": "1", "price"`, false},
		{`"price"`, `"price ": "1", "price"`, false},
		{`"network"`, `"networ` + "\u212a" + `": "x", "network"`, false}, // some parsers fold the Kelvin sign to k
		{`"network"`, `"comment": {"a": 1, "a": 2}, "network"`, false},
		{signer, signer + ", " + signer, false},
		{`"signer"`, `"weight": 2, "signer"`, false},
		{`"signer"`, `"Signer"`, false},
		// A float has 53 bits of precision, and a Price has 18 decimals.
		{`"97511.99"`, `97511.9900000000000000001`, false},
		{`"97511.99"`, `9751199e-2`, false},
		{`"97511.99"`, `"97511.9899999999999999999999"`, false},
		{`"97511.99"`, `"097511.99"`, false},
		{`"97511.99"`, `"much"`, false},
		{`"97511.99"`, `"97511\u002e99"`, false},
		{`"network"`, `"comment": 100000000000000000001, "network"`, false},
		// Parsers replace or reject invalid Unicode.
		{`"network"`, `"comment": "` + "\xff" + `", "network"`, false},
		{`"network"`, `"comment": "\ud800", "network"`, false},
		{`"test-vectors"`, `"test-vectors\u0000"`, false},
	} {
		text := strings.Replace(good, c.old, c.new, 1)
		if text == good {
			t.Fatalf("%s is not in the row", c.old)
		}
		texts[text] = c.accepted
	}
	return texts
}

func TestRowRejectsAmbiguousJSON(t *testing.T) {
	t.Parallel()
	v := readVectors(t)
	for text, accepted := range rowTexts(t) {
		var r consensus.Row
		err := json.Unmarshal([]byte(text), &r)
		if (err == nil) != accepted {
			t.Errorf("Unmarshal = %v: accepted = %t, want %t for %s", err, err == nil, accepted, text)
		}
		if err == nil && (r.Price.String() != "97511.99" || !r.RoundTime.Equal(v.Round.Start())) {
			t.Errorf("got %+v, want price 97511.99 in round %d from %s", r, v.Round, text)
		}
	}
}

// fieldsOf parses an object as other programs might. It keeps the first or the last value of a duplicate key,
// optionally ignores case, and reads numbers as floats.
func fieldsOf(t *testing.T, text []byte, first, fold bool) map[string]string {
	t.Helper()
	fields := map[string]string{}
	d := json.NewDecoder(bytes.NewReader(text))
	_, err := d.Token()
	for err == nil && d.More() {
		var name json.Token
		var value any
		name, err = d.Token()
		err = errors.Join(err, d.Decode(&value))
		key, _ := name.(string)
		if fold {
			key = strings.ToLower(key)
		}
		if f, float := value.(float64); float {
			value = strconv.FormatFloat(f, 'f', -1, 64)
		}
		if _, twice := fields[key]; !twice || !first {
			fields[key] = fmt.Sprint(value)
		}
	}
	if err != nil || !utf8.Valid(text) {
		t.Fatalf("got error %v or invalid UTF-8 in %q, want valid JSON", err, text)
	}
	return fields
}

// FuzzRowJSON checks that every accepted row means the same to all JSON parsers, up to the precision of a float64.
func FuzzRowJSON(f *testing.F) {
	for text := range rowTexts(f) {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var r consensus.Row
		if json.Unmarshal(text, &r) != nil {
			return
		}
		for reader := range 4 {
			fields := fieldsOf(t, text, reader&1 > 0, reader&2 > 0)
			got, _ := price.Parse(fields["price"])
			nearest, _ := strconv.ParseFloat(r.Price.String(), 64)
			if r.Price != got && fields["price"] != strconv.FormatFloat(nearest, 'f', -1, 64) {
				t.Errorf("we read price %s, but another parser reads %s from %q", r.Price, fields["price"], text)
			}
			for name, want := range map[string]string{"network": r.Network, "pair": string(r.Pair)} {
				if got := fields[name]; got != want && (want != "" || (got != "" && got != "<nil>")) {
					t.Errorf("we read %s %q, but another parser reads %q from %q", name, want, got, text)
				}
			}
		}
	})
}

// A Byzantine node can claim any time. JSON that contains such a time must still parse.
func TestExtremeTimesEncodeAsParsableJSON(t *testing.T) {
	t.Parallel()
	for _, millis := range []int64{math.MinInt64, -1 << 50, 0, 1_800_000_000_123, 1 << 50, math.MaxInt64} {
		data, err := json.Marshal(consensus.Time{Time: time.UnixMilli(millis)})
		var got consensus.Time
		if err := errors.Join(err, json.Unmarshal(data, &got)); err != nil {
			t.Errorf("JSON round trip of %d ms failed: %v", millis, err)
		}
		if at := got.UnixMilli(); at != millis && millis == 1_800_000_000_123 {
			t.Errorf("JSON round trip of %d ms gave %d, want it unchanged", millis, at)
		}
	}
}

func TestVerifyNamesTheCause(t *testing.T) {
	t.Parallel()
	v := readVectors(t)
	type row = consensus.Row
	for want, change := range map[string]func(r *row){
		`price.*missing`:             func(r *row) { r.Price = price.Price{} },
		`round_time.*missing`:        func(r *row) { r.RoundTime = consensus.Time{} },
		`observed_time.*missing`:     func(r *row) { r.ObservedTime = consensus.Time{} },
		`round_time.*\bsecond`:       func(r *row) { r.RoundTime.Time = r.RoundTime.Add(time.Millisecond) },
		`observed_time.*millisecond`: func(r *row) { r.ObservedTime.Time = r.ObservedTime.Add(1) },
		`\b0 signatures.*\b31\b`:     func(r *row) { r.SignData = nil },
		`proof.*\b21\b.*\b20\b`:      func(r *row) { r.Proof = make([]signing.Digest, 21) },
	} {
		r := v.rows(t)[0]
		change(&r)
		err := consensus.NewVerifier(func(signing.Address) bool { return true }, 3).Verify(&r)
		if !errors.Is(err, global.ErrMalformed) || !regexp.MustCompile(want).MatchString(err.Error()) {
			t.Errorf("got %v, want ErrMalformed matching %q", err, want)
		}
	}
}
