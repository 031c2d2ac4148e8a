package rows

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
)

// object is a JSON object that all parsers interpret the same way. Its values are JSON text.
type object map[string]string

// parseObject applies the stricter rules of consensus.CheckJSON to valid JSON.
func parseObject(text []byte) (object, error) {
	o := asObject(text)
	if o == nil {
		return nil, errors.New("a row must be a JSON object keyed by column name; " +
			"in pandas use to_json(orient='records')")
	}
	err := consensus.CheckJSON(text)
	if err != nil {
		err = consensus.CheckJSON(normalizeJSON(text))
	}
	if err != nil {
		return nil, malformed(err)
	}
	return o, nil
}

func isObject(text string) bool { return strings.HasPrefix(text, "{") }

// asObject splits valid JSON into its fields. It returns nil if text is not an object. Such a row is later rejected for
// missing sign_data.
func asObject(text []byte) object {
	d := jsontext.NewDecoder(bytes.NewBuffer(text), lenient)
	if start, _ := d.ReadToken(); start.Kind() != '{' {
		return nil
	}
	o, shared := make(object, usualColumns), string(text)
	for d.PeekKind() == '"' {
		token, _ := d.ReadToken()
		name := token.String()
		value, _ := d.ReadValue()
		end := int(d.InputOffset())
		o[name] = shared[end-len(value) : end]
	}
	return o
}

// usualColumns is the number of fields in a row, as a hint for the size of a map.
const usualColumns = 14

// normalizeJSON rewrites harmless constructs that CheckJSON rejects: exponents, and field names added by
// pandas.
func normalizeJSON(text []byte) []byte {
	plain := make([]byte, 0, len(text))
	d := jsontext.NewDecoder(bytes.NewBuffer(text), lenient)
	for {
		start := d.InputOffset()
		if _, err := d.ReadToken(); err != nil {
			return plain
		}
		spaced := text[start:d.InputOffset()]
		token := bytes.TrimLeft(spaced, ",: \t\n")
		plain = append(plain, spaced[:len(spaced)-len(token)]...)
		plain = append(plain, normalizeToken(token)...)
	}
}

func normalizeToken(token []byte) []byte {
	switch string(token) {
	case `"Unnamed: 0"`:
		return []byte(`"unnamed_0"`)
	case `"primaryKey"`, `"extDtype"`:
		return bytes.ToLower(token)
	}
	if token[0] == '"' || !bytes.ContainsAny(token, "eE") {
		return token
	}
	plain, err := input.Point.Decimal(string(token))
	if err != nil {
		return token
	}
	return []byte(plain)
}

// text returns a field as text: strings are unquoted, null is empty, and other values are returned verbatim.
func (o object) text(name string) string {
	value := o[name]
	switch {
	case value == "null":
		return ""
	case !strings.HasPrefix(value, `"`):
		return value
	case !strings.Contains(value, `\`):
		return value[1 : len(value)-1]
	}
	_ = json.Unmarshal([]byte(value), &value) // already validated
	return value
}

func (o object) record() record {
	return record{value: o.text, mark: input.Point, priceIsText: strings.HasPrefix(o["price"], `"`)}
}

// rejectLocalizedValues rejects locale-specific numbers and dates, as written by spreadsheets. JavaScript
// reads 3,270.5 as 3, and 05.11.2026 as a date in May.
func (o object) rejectLocalizedValues() error {
	if text := o.text("price"); strings.Trim(text, numberCharacters) != "" {
		return fmt.Errorf("price %.60q: JSON input needs a plain number, such as 3270.54", text)
	}
	for _, name := range signedTimes {
		text := o.text(name)
		year := text[:min(len(text), len("2006"))]
		if strings.Trim(year, digits) != "" {
			return fmt.Errorf("%s %.60q: JSON input needs the format %s or a Unix timestamp",
				name, text, consensus.TimeFormat)
		}
	}
	return nil
}

var errProofMismatch = errors.New("pair, price or round_time does not match the proof")

// unwrap extracts the rows from an API response or a pandas data frame. Any other object is itself a row.
func (o object) unwrap() ([]object, error) {
	switch {
	case isObject(o["sign_data"]):
		return o.unwrapColumns()
	case o.text("prices") != "" || isObject(o["proof"]): // in a plain row, proof is an array
		return o.unwrapResponse()
	case o["data"] != "" && o.hasOnly("schema", "data"): // orient='table'
		return o.list("data")
	case o["data"] != "" && o.hasOnly("columns", "index", "data"):
		return o.unwrapSplit()
	case o.isIndex():
		return o.unwrapIndex(), nil
	default:
		return []object{o}, nil
	}
}

func (o object) hasOnly(names ...string) bool {
	for name := range o {
		if !slices.Contains(names, name) {
			return false
		}
	}
	return true
}

// list returns the objects in an array field, or none if the field is missing.
func (o object) list(name string) ([]object, error) {
	var items []json.RawMessage
	if o[name] != "" && json.Unmarshal([]byte(o[name]), &items) != nil {
		return nil, fmt.Errorf("%s is not an array of rows", name)
	}
	rows := make([]object, len(items))
	for i, item := range items {
		rows[i] = asObject(item)
	}
	return rows, nil
}

// unwrapResponse returns the rows in an API response: a page of prices, or the proof of a single price.
func (o object) unwrapResponse() ([]object, error) {
	rows, err := o.list("prices")
	if err != nil {
		return nil, err
	}
	proof := asObject([]byte(o["proof"]))
	if !o.agreesWith(proof, "pair", "price", "round_time") {
		return nil, errProofMismatch
	}
	if proof == nil {
		return rows, nil
	}
	if !o.agreesWith(proof, "network", "observed_time") {
		return nil, errors.New("network or observed_time does not match the proof")
	}
	return append(rows, proof), o.rejectLocalizedValues()
}

// agreesWith reports whether each named field is missing or has the same value as in the proof.
func (o object) agreesWith(proof object, names ...string) bool {
	for _, name := range names {
		outer := o.text(name)
		if outer != "" && canonical(name, outer) != canonical(name, proof.text(name)) {
			return false
		}
	}
	return true
}

// canonical returns the same text for every representation of a given price or time.
func canonical(name, text string) string {
	if plain, err := input.Point.Decimal(text); err == nil && name == "price" {
		return plain
	}
	if t, err := input.Time(text); err == nil && slices.Contains(signedTimes, name) {
		return t.String()
	}
	return text
}

// unwrapColumns reads pandas' default layout: {"price": {"0": 3270.5, "1": 3271}, ...}.
func (o object) unwrapColumns() ([]object, error) {
	rows := map[string]object{}
	for name, column := range o {
		if !isObject(column) {
			return nil, errors.New("sign_data is not an array")
		}
		for label, value := range asObject([]byte(column)) {
			if rows[label] == nil {
				rows[label] = object{}
			}
			rows[label][name] = value
		}
	}
	if len(rows) == 0 {
		return nil, errNoSignData
	}
	return sortByLabel(rows), nil
}

// unwrapSplit reads orient='split': {"columns": ["price", ...], "data": [[3270.5, ...], ...]}.
func (o object) unwrapSplit() ([]object, error) {
	var names []string
	var data [][]json.RawMessage
	if json.Unmarshal([]byte(o["columns"]), &names) != nil || json.Unmarshal([]byte(o["data"]), &data) != nil {
		return nil, errors.New("columns must be an array of names, and data an array of arrays")
	}
	rows := make([]object, len(data))
	for i, values := range data {
		if len(values) != len(names) {
			return nil, fmt.Errorf("row %d of data has %d values for %d columns", i+1, len(values), len(names))
		}
		rows[i] = object{}
		for j, name := range names {
			rows[i][name] = string(values[j])
		}
	}
	return rows, checkNames(names)
}

// isIndex detects orient='index': {"0": {"price": 3270.5, ...}, ...}. Labels must be numbers, because a label
// such as btc_usd would convey information that nobody signed.
func (o object) isIndex() bool {
	for label, value := range o {
		if !isObject(value) || strings.Trim(label, digits) != "" {
			return false
		}
	}
	return len(o) > 0
}

func (o object) unwrapIndex() []object {
	rows := map[string]object{}
	for label, value := range o {
		rows[label] = asObject([]byte(value))
	}
	return sortByLabel(rows)
}

// sortByLabel sorts rows numerically by label, so that 9 comes before 10.
func sortByLabel(rows map[string]object) (sorted []object) {
	byNumber := func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
	for _, label := range slices.SortedFunc(maps.Keys(rows), byNumber) {
		sorted = append(sorted, rows[label])
	}
	return sorted
}
