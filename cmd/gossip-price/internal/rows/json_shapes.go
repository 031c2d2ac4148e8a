package rows

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
)

var errDiffersFromProof = errors.New("pair, price or round_time are not those of the proof")

// unwrap returns the rows of an answer of the API, or of a data frame of pandas. Any other object is a row.
func (o object) unwrap() ([]object, error) {
	switch {
	case isObject(o["sign_data"]):
		return o.unwrapColumns()
	case o.text("prices") != "" || isObject(o["proof"]): // the proof of a row is a list
		return o.unwrapAnswer()
	case o["data"] != nil && o.hasOnly("schema", "data"): // orient='table'
		return o.list("data")
	case o["data"] != nil && o.hasOnly("columns", "index", "data"):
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

// list returns the objects of a field, and none if the field is missing.
func (o object) list(name string) ([]object, error) {
	var items []json.RawMessage
	if o[name] != nil && json.Unmarshal(o[name], &items) != nil {
		return nil, fmt.Errorf("%s is no list of rows", name)
	}
	rows := make([]object, len(items))
	for i, item := range items {
		rows[i] = asObject(item)
	}
	return rows, nil
}

// unwrapAnswer returns the rows of a page, and the proof of a single price.
func (o object) unwrapAnswer() ([]object, error) {
	rows, err := o.list("prices")
	if err != nil {
		return nil, err
	}
	proof := asObject(o["proof"])
	if !o.agreesWith(proof, "pair", "price", "round_time") {
		return nil, errDiffersFromProof
	}
	if proof == nil {
		return rows, nil
	}
	if !o.agreesWith(proof, "network", "observed_time") {
		return nil, errors.New("network or observed_time are not those of the proof")
	}
	return append(rows, proof), o.refuseLocalForms()
}

// agreesWith reports whether each of some fields is missing, or says the same as in the proof.
func (o object) agreesWith(proof object, names ...string) bool {
	for _, name := range names {
		beside := o.text(name)
		if beside != "" && plainForm(name, beside) != plainForm(name, proof.text(name)) {
			return false
		}
	}
	return true
}

// plainForm returns the same text for all forms of a price or a time.
func plainForm(name, text string) string {
	if plain, err := input.Point.Decimal(text); err == nil && name == "price" {
		return plain
	}
	if t, err := input.Time(text); err == nil && slices.Contains(signedTimes, name) {
		return t.String()
	}
	return text
}

// unwrapColumns reads the default of pandas: {"price": {"0": 3270.5, "1": 3271}, ..}.
func (o object) unwrapColumns() ([]object, error) {
	rows := map[string]object{}
	for name, column := range o {
		if !isObject(column) {
			return nil, errors.New("sign_data is no list")
		}
		for label, value := range asObject(column) {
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

// unwrapSplit reads orient='split': {"columns": ["price", ..], "data": [[3270.5, ..], ..]}.
func (o object) unwrapSplit() ([]object, error) {
	var names []string
	var data [][]json.RawMessage
	if json.Unmarshal(o["columns"], &names) != nil || json.Unmarshal(o["data"], &data) != nil {
		return nil, errors.New("want a list of names in columns, and a list of lists in data")
	}
	rows := make([]object, len(data))
	for i, values := range data {
		if len(values) != len(names) {
			return nil, fmt.Errorf("row %d of data has %d values for %d columns", i+1, len(values), len(names))
		}
		rows[i] = object{}
		for j, name := range names {
			rows[i][name] = values[j]
		}
	}
	return rows, checkNames(names)
}

// isIndex recognises orient='index': {"0": {"price": 3270.5, ..}, ..}. A label must be a number, because a
// name such as btc_usd would say something that nobody signed.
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
		rows[label] = asObject(value)
	}
	return sortByLabel(rows)
}

// sortByLabel puts 9 before 10.
func sortByLabel(rows map[string]object) (sorted []object) {
	byNumber := func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
	for _, label := range slices.SortedFunc(maps.Keys(rows), byNumber) {
		sorted = append(sorted, rows[label])
	}
	return sorted
}
