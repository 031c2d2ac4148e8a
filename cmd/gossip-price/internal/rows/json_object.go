package rows

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
)

// object is a JSON object that all readers understand alike.
type object map[string]json.RawMessage

// parseObject reads valid JSON by the rules of consensus.CheckJSON.
func parseObject(text []byte) (object, error) {
	if !isObject(text) {
		return nil, errors.New("a row must be a JSON object with the names of the columns; " +
			"in pandas use to_json(orient='records')")
	}
	err := consensus.CheckJSON(text)
	if err != nil {
		err = consensus.CheckJSON(respell(text))
	}
	if err != nil {
		return nil, malformed(err)
	}
	return asObject(text), nil
}

func isObject(text []byte) bool { return bytes.HasPrefix(text, []byte("{")) }

// asObject returns nil for any other value. As a row, that fails for its missing sign_data.
func asObject(text []byte) (o object) {
	_ = json.Unmarshal(text, &o)
	return o
}

// respell rewrites what CheckJSON refuses though it is harmless: exponents, and the names that pandas adds.
func respell(text []byte) []byte {
	plain := make([]byte, 0, len(text))
	for len(text) > 0 {
		token := text[:tokenLength(text)]
		plain = append(plain, respellToken(token)...)
		text = text[len(token):]
	}
	return plain
}

// tokenLength returns the length of the string or number with which valid JSON begins, or else 1.
func tokenLength(text []byte) int {
	if text[0] != '"' {
		return max(1, len(text)-len(bytes.TrimLeft(text, numberCharacters)))
	}
	end := 1
	for ; text[end] != '"'; end++ {
		if text[end] == '\\' {
			end++
		}
	}
	return end + 1
}

func respellToken(token []byte) []byte {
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

// text returns a string without its quotes, nothing for null, and any other value as it is written.
func (o object) text(name string) string {
	value := string(o[name])
	switch {
	case value == "null":
		return ""
	case !strings.HasPrefix(value, `"`):
		return value
	case !strings.Contains(value, `\`):
		return value[1 : len(value)-1]
	}
	_ = json.Unmarshal(o[name], &value) // a valid string
	return value
}

func (o object) record() record {
	r := record{values: make(map[string]string, len(o)), mark: input.Point}
	for name := range o {
		r.values[name] = o.text(name)
	}
	r.priceIsText = bytes.HasPrefix(o["price"], []byte(`"`))
	return r
}

func (o object) entry(line int) *Entry {
	if err := o.refuseLocalForms(); err != nil {
		return &Entry{Line: line, Fault: err}
	}
	return newEntry(line, o.record())
}

// refuseLocalForms refuses the forms of spreadsheets. JavaScript reads 3,270.5 as 3, and 05.11.2026 as May.
func (o object) refuseLocalForms() error {
	if text := o.text("price"); strings.Trim(text, numberCharacters) != "" {
		return fmt.Errorf("price %.60q: in JSON, want a number such as 3270.54", text)
	}
	for _, name := range signedTimes {
		text := o.text(name)
		year := text[:min(len(text), len("2006"))]
		if strings.Trim(year, digits) != "" {
			return fmt.Errorf("%s %.60q: in JSON, want the form %s or a unix time", name, text, consensus.TimeFormat)
		}
	}
	return nil
}
