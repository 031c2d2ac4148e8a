package rows

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	jsonv2 "github.com/go-json-experiment/json"
	lru "github.com/hashicorp/golang-lru/v2"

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

var errNoSignData = errors.New("missing sign_data")

// record is a row whose values have not been parsed yet.
type record struct {
	value       func(column string) string // returns "" for a missing column
	mark        input.DecimalMark          // empty if it can't be inferred from the file
	priceIsText bool                       // the price is a JSON string, which tools don't round
}

// decode parses the record. Missing values are left zero; Entry.Explain names them if verification then
// fails.
func (r record) decode(signData signDataCache) (consensus.Row, error) {
	// The clones keep a row from holding on to a long line.
	row := consensus.Row{Network: strings.Clone(r.value("network")), Pair: price.Pair(strings.Clone(r.value("pair")))}
	err := cmp.Or(
		decodeField(r, "id", &row.ID, signing.ParseDigest),
		decodeField(r, "price", &row.Price, r.parsePrice),
		decodeField(r, "round_time", &row.RoundTime, parseSignedTime),
		decodeField(r, "observed_time", &row.ObservedTime, parseSignedTime),
		decodeField(r, "first_signer", &row.FirstSigner, signing.ParseAddress),
		decodeField(r, "sign_data", &row.SignData, signData.parse),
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
	text := r.value(name)
	if text == "" || text == "null" || text == "NULL" {
		return nil
	}
	value, err := parse(text)
	if err != nil {
		return fmt.Errorf("%s %.40q: %w; if an export tool changed it, %s", name, text, err, exportHint)
	}
	*field = value
	return nil
}

// parsePrice parses a price exactly. It never rounds, because other tools would still see the dropped digits.
func (r record) parsePrice(text string) (price.Price, error) {
	if p, err := price.ParseExact(text); err == nil && r.mark == input.Point { // the fast path for nearly all rows
		return p, nil
	}
	if (r.mark == "" || !strings.Contains(text, string(r.mark))) && ambiguousNumber.MatchString(text) {
		return price.Price{}, fmt.Errorf("%w: the point or comma could be a thousands separator; "+
			"export prices with at least four decimals, or as CSV with commas and decimal points", input.ErrAmbiguous)
	}
	plain, err := cmp.Or(r.mark, input.Point).Decimal(text)
	if err != nil {
		return price.Price{}, fmt.Errorf("%w, with the same decimal mark in every row", err)
	}
	p, err := price.ParseExact(plain)
	if err != nil {
		return price.Price{}, errors.New("must be positive, with at most 20 digits and 18 decimals")
	}
	return p, nil
}

// parseUnprovenPrice parses lowest or highest. These are not signed, so the most likely interpretation is
// enough.
func (r record) parseUnprovenPrice(text string) (price.Price, error) {
	if p, err := cmp.Or(r.mark, input.Point).Price(text); err == nil {
		return p, nil
	}
	return input.Price(text)
}

// parseCount parses an integer. It accepts 4,00 and 4E+00, because a spreadsheet may apply one format to all
// numbers.
func parseCount(text string) (int, error) {
	if n, err := strconv.Atoi(text); err == nil {
		return n, nil
	}
	plain, _ := input.Decimal(text) // on error plain is empty, which Int rejects
	return input.Int(plain, math.MinInt, math.MaxInt)
}

// parseSignedTime parses a signed time, rejecting formats that Postgres or pandas would read as a different
// time.
func parseSignedTime(text string) (consensus.Time, error) {
	if i := strings.IndexByte(text, '.'); i == len("5") || i == len("05") {
		text = strings.Replace(text, ".", "/", 2) // they treat 05.11.2026 like the ambiguous 05/11/2026
	}
	// Unix times have 10, 13, 16 or 19 digits. pandas also reads 20261127183005 as a Unix time.
	if strings.Trim(text, digits) == "" && len(text)%3 != 1 {
		return consensus.Time{}, errors.New("wrong number of digits for a Unix timestamp")
	}
	return parseTime(text)
}

func parseTime(text string) (consensus.Time, error) {
	t, err := input.Time(text)
	return consensus.Time{Time: t}, err
}

// signDataCache remembers recent values of sign_data, because the rows of a certificate share theirs.
type signDataCache struct {
	*lru.Cache[string, []consensus.Attestation]
}

const (
	cachedSignData = 256      // values
	maxSignData    = 16 << 10 // bytes in a cached value; the table allows no more in a whole row
)

func newSignDataCache() signDataCache {
	cache, _ := lru.New[string, []consensus.Attestation](cachedSignData) // fails only if the size isn't positive
	return signDataCache{cache}
}

func (c signDataCache) parse(text string) ([]consensus.Attestation, error) {
	if signData, known := c.Get(text); known {
		return slices.Clone(signData), nil
	}
	signData, err := parseSignData(text)
	if err == nil && len(text) <= maxSignData && len(signData) <= consensus.MaxSigners {
		c.Add(strings.Clone(text), slices.Clone(signData)) // text may be part of a long line
	}
	return signData, err
}

// parseSignData parses sign_data, rejecting unknown fields.
func parseSignData(text string) ([]consensus.Attestation, error) {
	list := listAsJSON(text)
	var strict consensus.Row
	if err := json.Unmarshal(list, &strict.SignData); err != nil {
		return nil, err
	}
	err := strict.UnmarshalJSON(fmt.Appendf(nil, `{"sign_data":%s}`, list))
	return strict.SignData, err
}

func parseProof(text string) (proof []signing.Digest, err error) {
	list := listAsJSON(text)
	if jsonv2.Unmarshal(list, &proof) != nil {
		err = json.Unmarshal(list, &proof) // for its error message, because jsonv2's varies between runs
	}
	return proof, err
}

// quotedOrHex matches a string in single quotes, or a hex value without quotes.
var quotedOrHex = regexp.MustCompile(`'(\w*)'|(0x\w*)`)

// listAsJSON converts a list as pandas or DuckDB writes it in CSV, such as ['0x12'] or [0x12], to JSON.
func listAsJSON(text string) []byte {
	if strings.Contains(text, `"`) {
		return []byte(text)
	}
	return quotedOrHex.ReplaceAll([]byte(text), []byte(`"$1$2"`))
}

// requiredColumns are the columns needed for verification.
var requiredColumns = []string{
	"id", "network", "pair", "price", "round_time", "observed_time", "first_signer", "sign_data", "proof",
}

var signedTimes = []string{"round_time", "observed_time"}

// checkNames rejects duplicate or lookalike column names, which could lead another tool to read the wrong
// column.
func checkNames(names []string) error {
	seen := map[string]bool{}
	for _, name := range names {
		if strings.ContainsFunc(name, isUnusual) {
			return fmt.Errorf("column %+.40q has unusual characters and could be mistaken for another; rename it", name)
		}
		name = apparentName(name)
		if seen[name] && name != "" {
			return fmt.Errorf("duplicate column %.40q; remove one", name)
		}
		seen[name] = true
	}
	return nil
}

func isUnusual(c rune) bool { return c > unicode.MaxLatin1 || !unicode.IsPrint(c) }

// apparentName returns the name that a column could be mistaken for. It maps Price, 'price' and price.1
// (pandas' name for a duplicate column) to price.
func apparentName(name string) string {
	name = strings.ToLower(name)
	stem, _, _ := strings.Cut(name, ".")
	stem = strings.Trim(stem, ` "'`)
	if slices.Contains(requiredColumns, stem) {
		return stem
	}
	return name
}
