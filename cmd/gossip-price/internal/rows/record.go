package rows

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	digits           = "0123456789"
	numberCharacters = digits + ".eE+-"
)

var errNoSignData = errors.New("there is no sign_data")

// record is a row as text.
type record struct {
	values      map[string]string // by the names of the columns
	mark        input.DecimalMark // empty if the file does not show it
	priceIsText bool              // a JSON string, which no program rounds
}

// decode returns the row. A missing value stays zero: Entry.Explain names it if the row needs it.
func (r record) decode() (consensus.Row, error) {
	row := consensus.Row{Network: r.values["network"], Pair: price.Pair(r.values["pair"])}
	err := cmp.Or(
		decodeField(r, "id", &row.ID, hexOnly(signing.ParseDigest)),
		decodeField(r, "price", &row.Price, r.parsePrice),
		decodeField(r, "round_time", &row.RoundTime, parseSignedTime),
		decodeField(r, "observed_time", &row.ObservedTime, parseSignedTime),
		decodeField(r, "first_signer", &row.FirstSigner, hexOnly(signing.ParseAddress)),
		decodeField(r, "sign_data", &row.SignData, parseSignData),
		decodeField(r, "proof", &row.Proof, parseProof),
		decodeField(r, "lowest", &row.Lowest, r.parseUnprovenPrice),
		decodeField(r, "highest", &row.Highest, r.parseUnprovenPrice),
		decodeField(r, "observers", &row.Observers, parseCount),
		decodeField(r, "lastsigned_time", &row.LastSignedTime, parseTime),
		decodeField(r, "created_time", &row.CreatedTime, parseTime),
	)
	if row.SignData == nil {
		err = cmp.Or(err, errNoSignData)
	}
	if err != nil {
		return consensus.Row{}, malformed(err)
	}
	return row, nil
}

func malformed(cause error) error { return fmt.Errorf("read row: %w: %w", global.ErrMalformed, cause) }

func decodeField[T any](r record, name string, field *T, parse func(string) (T, error)) error {
	text := r.values[name]
	if text == "" || text == "null" || text == "NULL" {
		return nil
	}
	value, err := parse(text)
	if err != nil {
		return fmt.Errorf("%s %.40q: %w", name, text, err)
	}
	*field = value
	return nil
}

// hexOnly adds the likely cause to a parser's error for a decimal number.
func hexOnly[T any](parse func(string) (T, error)) func(string) (T, error) {
	return func(text string) (T, error) {
		value, err := parse(text)
		if err != nil && strings.Trim(text, numberCharacters+",") == "" {
			err = errors.New("want 0x and hex digits, which a program may have turned into a number: " + keepText)
		}
		return value, err
	}
}

// parsePrice never rounds: other readers would see the digits that it dropped.
func (r record) parsePrice(text string) (price.Price, error) {
	if p, ok := r.plainPrice(text); ok {
		return p, nil
	}
	if hasTwoReadings(text) && (r.mark == "" || !strings.Contains(text, string(r.mark))) {
		return price.Price{}, fmt.Errorf("it is %w, because its mark may group thousands: "+
			"save prices with four decimals or more, or as CSV with commas and decimal points", input.ErrAmbiguous)
	}
	if own := markOf(text); own != "" && own != r.mark {
		return price.Price{}, fmt.Errorf("want the decimal mark %q in all prices of the file", r.mark)
	}
	plain, err := cmp.Or(r.mark, input.Point).Decimal(text)
	if err != nil {
		return price.Price{}, err
	}
	p, err := price.ParseExact(plain)
	if err != nil {
		return price.Price{}, errors.New("want more than 0, with up to 20 digits and 18 decimals; " +
			"a program may have rounded it: " + keepText)
	}
	return p, nil
}

// parseUnprovenPrice reads lowest or highest. They prove nothing, so the likely meaning is enough.
func (r record) parseUnprovenPrice(text string) (price.Price, error) {
	if p, ok := r.plainPrice(text); ok {
		return p, nil
	}
	plain, err := cmp.Or(markOf(text), r.mark, input.Point).Decimal(text)
	if err != nil {
		return price.Price{}, err
	}
	return input.Price(plain)
}

// plainPrice reads the form that we write. Nearly all rows have it, and the search for marks is slow.
func (r record) plainPrice(text string) (p price.Price, ok bool) {
	p, err := price.ParseExact(text)
	return p, err == nil && r.mark == input.Point
}

// parseCount also reads 4,00 and 4E+00: a spreadsheet may give all numbers one format.
func parseCount(text string) (int, error) {
	plain, _ := input.Decimal(text) // Int refuses the empty text
	return input.Int(plain, math.MinInt, math.MaxInt)
}

// parseSignedTime refuses the forms in which Postgres or pandas see another time.
func parseSignedTime(text string) (consensus.Time, error) {
	if i := strings.IndexByte(text, '.'); i == len("5") || i == len("05") {
		text = strings.Replace(text, ".", "/", 2) // 05.11.2026 is as ambiguous to them as 05/11/2026
	}
	// Unix times have 10, 13, 16 or 19 digits. pandas takes 20261127183005 for one too.
	if strings.Trim(text, digits) == "" && len(text)%3 != 1 {
		return consensus.Time{}, errors.New("it has too many or too few digits for a unix time: " + keepTimes)
	}
	return parseTime(text)
}

func parseTime(text string) (consensus.Time, error) {
	t, err := input.Time(text)
	if err != nil {
		return consensus.Time{}, fmt.Errorf("%w; a program may have reformatted it: %s", err, keepTimes)
	}
	return consensus.Time{Time: t}, nil
}

// parseSignData refuses "any other name inside `sign_data`".
func parseSignData(text string) (signData []consensus.Attestation, err error) {
	text = listAsJSON(text)
	if err := json.Unmarshal([]byte(text), &signData); err != nil {
		return nil, err
	}
	if hasUsualNames(text, len(signData)) {
		return signData, nil // the strict reader is several times slower
	}
	var strict consensus.Row
	err = strict.UnmarshalJSON([]byte(`{"sign_data":` + text + `}`))
	return strict.SignData, err
}

// hasUsualNames reports whether a list has a signer and a signature for each item, and no other name.
func hasUsualNames(text string, items int) bool {
	return strings.Count(text, `"signer":`) == items &&
		strings.Count(text, `"signature":`) == items &&
		strings.Count(text, ":") == 2*items &&
		!strings.Contains(text, `\`)
}

func parseProof(text string) (proof []signing.Digest, err error) {
	err = json.Unmarshal([]byte(listAsJSON(text)), &proof)
	return proof, err
}

// listAsJSON rewrites ['0x12'] of Python and [0x12] of DuckDB.
func listAsJSON(text string) string {
	if strings.Contains(text, `"`) {
		return text
	}
	var quoted strings.Builder
	wasInWord := false
	for _, c := range text {
		inWord := !strings.ContainsRune("[]{}:,' \n", c)
		if inWord != wasInWord {
			quoted.WriteByte('"')
		}
		if c != '\'' {
			quoted.WriteRune(c)
		}
		wasInWord = inWord
	}
	return quoted.String()
}

// provenNames are the columns that verification needs.
var provenNames = []string{
	"id", "network", "pair", "price", "round_time", "observed_time", "first_signer", "sign_data", "proof",
}

var signedTimes = []string{"round_time", "observed_time"}

// checkNames refuses columns of which a reader could take the wrong one.
func checkNames(names []string) error {
	seen := map[string]bool{}
	for _, name := range names {
		if strings.ContainsFunc(name, isUnusual) {
			return fmt.Errorf("the column %+.40q has unusual characters and may look like another: rename it", name)
		}
		name = apparentName(name)
		if seen[name] && name != "" {
			return fmt.Errorf("a column is there twice: remove one %.40q", name)
		}
		seen[name] = true
	}
	return nil
}

func isUnusual(c rune) bool { return c > unicode.MaxLatin1 || !unicode.IsPrint(c) }

// apparentName returns price for Price, 'price' and price.1, as pandas calls a second column of that name.
func apparentName(name string) string {
	name = strings.ToLower(name)
	stem, _, _ := strings.Cut(name, ".")
	stem = strings.Trim(stem, ` "'`)
	if slices.Contains(provenNames, stem) {
		return stem
	}
	return name
}
