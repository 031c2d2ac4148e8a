package consensus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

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

// signatures refuse "any other name inside `sign_data`".
type signatures []Attestation

func (s *signatures) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode((*[]Attestation)(s))
}

// CheckJSON refuses valid JSON that readers disagree about: "names that are there twice or have other
// characters than small letters, digits and _, numbers that a float64 rounds, and text that is not Unicode".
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
