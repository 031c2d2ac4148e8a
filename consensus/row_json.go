package consensus

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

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
		return Row{}, explainField(err)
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

func (s *signatures) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return json.UnmarshalDecode(d, (*[]Attestation)(s), json.RejectUnknownMembers(true))
}

// explainField rewords an error from the JSON package, whose own wording names Go types and varies between runs.
func explainField(err error) error {
	field, ok := errors.AsType[*json.SemanticError](err)
	switch {
	case !ok:
		return err
	case errors.Is(err, json.ErrUnknownName):
		return fmt.Errorf("json: unknown field %q", field.JSONPointer.LastToken())
	}
	name := cmp.Or(strings.TrimPrefix(string(field.JSONPointer), "/"), "the row")
	if field.Err == nil {
		return fmt.Errorf("%s has the wrong JSON type", name)
	}
	return fmt.Errorf("%s: %w", name, field.Err)
}

// CheckJSON rejects JSON that is valid but that parsers could interpret differently (rule 8.1): duplicate
// keys, keys with characters other than a-z, 0-9 and _, numbers that are not prices and do not round-trip through a
// float64, and strings that contain NUL or invalid Unicode.
func CheckJSON(b []byte) error {
	d, _ := decoders.Get().(*jsontext.Decoder)
	defer decoders.Put(d)
	d.Reset(bytes.NewBuffer(b), jsontext.AllowInvalidUTF8(true))
	for {
		err := checkToken(d)
		if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok && errors.Is(err, jsontext.ErrDuplicateName) {
			return fmt.Errorf("duplicate key %.40q", syntax.JSONPointer.LastToken())
		}
		if err != nil || d.StackDepth() == 0 {
			return err
		}
	}
}

var decoders = sync.Pool{New: func() any { return new(jsontext.Decoder) }}

// checkToken consumes and checks the next token. The decoder itself detects duplicate keys.
func checkToken(d *jsontext.Decoder) error {
	kind := d.PeekKind()
	if kind != '"' && kind != '0' {
		_, err := d.ReadToken()
		return err
	}
	text, err := d.ReadValue()
	if err != nil {
		return err
	}
	if kind == '0' {
		return checkNumber(string(text))
	}
	if bytes.IndexByte(text, '\\') < 0 && utf8.Valid(text) {
		text = text[1 : len(text)-1]
	} else {
		text, _ = jsontext.AppendUnquote(nil, text) // turns invalid Unicode into U+FFFD
	}
	container, tokens := d.StackIndex(d.StackDepth())
	isKey := container == '{' && tokens%2 == 1
	switch {
	case isKey && slices.ContainsFunc(text, isBadInKey):
		return fmt.Errorf("key %.40q contains characters other than a-z, 0-9 and _", text)
	case bytes.IndexByte(text, 0) >= 0 || bytes.Contains(text, []byte("\ufffd")):
		return fmt.Errorf("string %.40q contains NUL or invalid Unicode", text)
	}
	return nil
}

func isBadInKey(c byte) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '_' }

// checkNumber accepts any price, because Postgres writes one as a number. A float64 is within 2^-53 of its value.
func checkNumber(number string) error {
	_, err := price.ParseExact(trimZeros(number))
	rounded, _ := strconv.ParseFloat(number, 64)
	if err != nil && strconv.FormatFloat(rounded, 'f', -1, 64) != trimZeros(number) {
		return fmt.Errorf("JSON parsers may round the number %.60s; write it as a string", number)
	}
	return nil
}
