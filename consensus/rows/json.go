package rows

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
)

// betweenObjects lists the characters that surround objects in a JSON array. Skipping them lets an array be
// streamed.
const betweenObjects = "[], \t"

// jsonReader extracts JSON objects from the input. Unlike json.Decoder, it recovers after a malformed object.
type jsonReader struct {
	lines *lineReader
	out   *parser
	open  *openObject // nil between objects
}

// openObject is an object whose closing brace has not been read yet.
type openObject struct {
	line   int
	indent int // indentation of that line
	depth  int
	text   []byte // at most maxText bytes plus one line
}

// readJSON reads JSON, starting at the current line.
func readJSON(lines *lineReader, out *parser) error {
	r := &jsonReader{lines: lines, out: out}
	for {
		if err := r.readLine(); err != nil {
			return err
		}
		err := lines.skipToContent()
		if errors.Is(err, io.EOF) {
			return r.closeObject()
		}
		if err != nil {
			return err
		}
	}
}

func (r *jsonReader) readLine() error {
	line := strings.TrimSuffix(input.Trim(r.lines.text), "+") // psql marks line breaks inside a value with +
	// Nested objects are always indented, so this line starts the next row and the open object was truncated.
	if r.open != nil && startsJSON(line) && indentOf(r.lines.text) <= r.open.indent {
		if err := r.closeObject(); err != nil {
			return err
		}
	}
	// Objects are validated later, on all cores.
	if r.open == nil && !strings.HasPrefix(line, "{") && json.Valid([]byte(line)) {
		return r.readValue(r.lines.number, []byte(line))
	}
	return r.readPieces(line)
}

// indentOf returns a line's indentation. "[" counts as a space, because json_agg aligns its rows after it.
func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, "[ \t")) }

// readPieces reads a line that contains several objects, or part of one.
func (r *jsonReader) readPieces(line string) error {
	indent := indentOf(r.lines.text)
	for {
		if r.open == nil {
			line = strings.TrimLeft(line, betweenObjects)
			if line == "" {
				return nil
			}
			r.open = &openObject{line: r.lines.number, indent: indent}
		}
		line = r.open.consume(line)
		if len(r.open.text) > maxText {
			return fmt.Errorf("line %d: JSON object exceeds 64 MiB; export one row per line", r.open.line)
		}
		if r.open.depth > 0 {
			return nil
		}
		if err := r.closeObject(); err != nil {
			return err
		}
	}
}

// consume appends the part of line that belongs to the object, and returns the rest.
func (o *openObject) consume(line string) (rest string) {
	end := o.findEnd(line)
	after := strings.TrimLeft(line[end:], betweenObjects)
	if after != "" && after[0] != '{' {
		end = len(line) // trailing text makes the row invalid
	}
	o.text = append(o.text, line[:end]...)
	o.text = append(o.text, '\n')
	return line[end:]
}

// findEnd tracks brace depth. It returns the offset just past the object's closing brace, or len(line) if the
// object is still open.
func (o *openObject) findEnd(line string) int {
	inString := false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case c == '{' && !inString:
			o.depth++
		case c == '}' && !inString:
			o.depth--
			if o.depth <= 0 {
				return i + 1
			}
		}
	}
	return len(line)
}

// closeObject emits the open object, which may be incomplete.
func (r *jsonReader) closeObject() error {
	o := r.open
	if o == nil {
		return nil
	}
	r.open = nil
	return r.readObject(o.line, o.text[:len(o.text)-1])
}

// readValue emits a value, or the items of an array. text must be valid JSON.
func (r *jsonReader) readValue(line int, text []byte) error {
	var items []json.RawMessage
	if text[0] != '[' || json.Unmarshal(text, &items) != nil {
		return r.readObject(line, text)
	}
	for _, item := range items {
		if err := r.readObject(line, item); err != nil {
			return err
		}
	}
	return nil
}

// parsedObject is the rows in a JSON object, or the reason why it can't be read.
type parsedObject struct {
	line  int
	rows  []object
	fault error
}

func (r *jsonReader) readObject(line int, text []byte) error {
	return r.out.objects.add(len(text), func() parsedObject {
		o, parseErr := parseObject(text)
		rows, unwrapErr := o.unwrap()
		return parsedObject{line: line, rows: rows, fault: cmp.Or(parseErr, unwrapErr)}
	})
}

// addObjects passes the rows of parsed objects on to the second stage.
func (p *parser) addObjects(objects []parsedObject) error {
	for _, o := range objects {
		if o.fault != nil {
			o.rows = []object{nil}
		}
		for _, row := range o.rows {
			split := func() Entry {
				return Entry{Line: o.line, Fault: cmp.Or(o.fault, row.rejectLocalizedValues()), record: row.record()}
			}
			if err := p.add(len(row["sign_data"])+len(row["proof"]), split); err != nil {
				return err
			}
		}
	}
	return p.entries.flush() // the entries keep their objects in memory
}

// object is a JSON object that all parsers interpret the same way. Its values are JSON text.
type object map[string]string

// parseObject parses JSON, and applies the stricter rules of consensus.CheckJSON.
func parseObject(text []byte) (object, error) {
	o := asObject(text)
	if o == nil {
		if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
			return nil, err
		}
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

// asObject returns nil if text is not a valid JSON object. Such a row is later rejected for missing sign_data.
func asObject(text []byte) object {
	d := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if start, _ := d.ReadToken(); start.Kind() != '{' {
		return nil
	}
	o, shared := make(object, usualColumns), string(text)
	for d.PeekKind() == '"' {
		token, err := d.ReadToken()
		if err != nil {
			return nil
		}
		name := token.String()
		value, err := d.ReadValue()
		if err != nil {
			return nil
		}
		end := int(d.InputOffset())
		o[name] = shared[end-len(value) : end]
	}
	_, closeErr := d.ReadToken()
	if _, err := d.ReadToken(); closeErr != nil || !errors.Is(err, io.EOF) {
		return nil
	}
	return o
}

// usualColumns is the number of fields in a row, as a hint for the size of a map.
const usualColumns = 14

// normalizeJSON rewrites harmless constructs that CheckJSON rejects: exponents, and field names added by
// pandas.
func normalizeJSON(text []byte) []byte {
	plain := make([]byte, 0, len(text))
	for len(text) > 0 {
		token := text[:tokenLength(text)]
		plain = append(plain, normalizeToken(token)...)
		text = text[len(token):]
	}
	return plain
}

// tokenLength returns the length of the string or number at the start of text, or 1 for any other token. text
// must be valid JSON.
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
