package consensus_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// FuzzRowMatchesReference compares the row decoder with a slow one that uses only encoding/json. They must accept
// the same input and read the same values, and CheckJSON must give the same reason for rejecting valid JSON.
func FuzzRowMatchesReference(f *testing.F) {
	for text := range rowTexts(f) {
		f.Add([]byte(text))
	}
	f.Add([]byte(`{"a~/b":1}`))
	f.Add([]byte(`{"a":[{"\u0062":-0,"b":1e2}],"sign_data":[null,{}],"proof":[null],"observers":null}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if json.Valid(text) {
			if got, want := consensus.CheckJSON(text), referenceCheck(text); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("CheckJSON(%q) = %v, want %v", text, got, want)
			}
		}
		var got consensus.Row
		err := got.UnmarshalJSON(text)
		want, wantErr := referenceRow(text)
		if (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v; want %+v, %v", text, got, err, want, wantErr)
		}
	})
}

func referenceRow(b []byte) (consensus.Row, error) {
	if err := referenceCheck(b); err != nil {
		return consensus.Row{}, err
	}
	type row consensus.Row // has no UnmarshalJSON method, which avoids infinite recursion
	var strict struct {
		row
		Price    decimal    `json:"price"`
		Lowest   decimal    `json:"lowest"`
		Highest  decimal    `json:"highest"`
		SignData signatures `json:"sign_data"`
	}
	if err := json.Unmarshal(b, &strict); err != nil {
		return consensus.Row{}, err
	}
	if strict.SignData == nil {
		return consensus.Row{}, errors.New("no sign_data field")
	}
	r := consensus.Row(strict.row)
	r.Price = strict.Price.Price
	r.Lowest = strict.Lowest.Price
	r.Highest = strict.Highest.Price
	r.SignData = strict.SignData
	return r, nil
}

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

type signatures []consensus.Attestation

func (s *signatures) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode((*[]consensus.Attestation)(s))
}

func referenceCheck(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	return checkValue(d)
}

func checkValue(d *json.Decoder) error {
	token, err := d.Token()
	if err != nil {
		return err
	}
	switch t := token.(type) {
	case json.Delim:
		return checkElements(d, t)
	case string:
		if strings.ContainsAny(t, "\x00\ufffd") {
			return fmt.Errorf("string %.40q contains NUL or invalid Unicode", t)
		}
	case json.Number:
		rounded, _ := t.Float64()
		if _, err := price.ParseExact(trimZeros(t.String())); err != nil && strconv.FormatFloat(rounded, 'f', -1, 64) != trimZeros(t.String()) {
			return fmt.Errorf("JSON parsers may round the number %.60s; write it as a string", t)
		}
	}
	return nil
}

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
