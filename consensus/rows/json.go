package rows

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	jsonv2 "github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/gossip-price/gossip-price/global/input"
)

const (
	// betweenValues lists the characters that surround the items of a JSON array. Skipping them lets an array be
	// streamed.
	betweenValues = "[], \t\n"
	// maxRead limits how far the decoder reads beyond a value, because it reads that text again for the next one.
	maxRead = 4 << 10
)

// lenient accepts what consensus.CheckJSON rejects later, on all cores and with a better message.
var lenient = jsonv2.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// jsonReader feeds the input to a decoder. A decoder can't continue after invalid JSON, so it is reset for each value.
type jsonReader struct {
	lines   *input.Lines
	decoder jsontext.Decoder

	line   string // the current line, trimmed
	offset int    // of its unread part
	indent int    // of the current line

	firstLine   int // on which the current value starts
	firstIndent int // of that line
	size        int // bytes read for the value
}

// readJSON reads JSON, starting at the current line. It returns io.EOF at the end of the input.
func readJSON(lines *input.Lines, out *parser) (err error) {
	r := &jsonReader{lines: lines}
	for r.startLine(); err == nil; {
		r.offset = len(r.line) - len(strings.TrimLeft(r.line[r.offset:], betweenValues))
		if r.offset < len(r.line) {
			err = r.readValue(out)
		} else {
			err = r.nextLine()
		}
	}
	return err
}

func (r *jsonReader) nextLine() error {
	if err := skipToContent(r.lines); err != nil {
		return err
	}
	r.startLine()
	return nil
}

func (r *jsonReader) startLine() {
	text := r.lines.Text
	r.line = strings.TrimSuffix(input.Trim(text), "+") + "\n" // psql marks line breaks inside a value with +
	r.offset = 0
	r.indent = len(text) - len(strings.TrimLeft(text, "[ \t")) // json_agg aligns its rows after the "["
}

// readValue queues the value at the current offset. If it is invalid, the fault covers all text up to the next row.
func (r *jsonReader) readValue(out *parser) error {
	r.firstLine, r.firstIndent, r.size = r.lines.Number, r.indent, 0
	if r.line[r.offset] != '{' {
		r.firstIndent = math.MaxInt // nothing is nested in stray text
	}
	r.decoder.Reset(r, lenient)
	text, err := r.decoder.ReadValue()
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		if _, err := io.Copy(io.Discard, r); err != nil {
			return err
		}
		fault := fmt.Errorf("%w in JSON; skipped to the next line that starts a row", syntax.Err)
		skipped := parsedObject{line: r.firstLine, fault: fault}
		return out.objects.add(0, func() parsedObject { return skipped })
	}
	if err != nil {
		return errors.Unwrap(err) // the error from Read
	}
	r.offset -= len(r.decoder.UnreadBuffer())
	return out.addObject(r.firstLine, bytes.Clone(text))
}

// Read returns the text of the current value, and io.EOF at the line that starts the next row. Nested objects are
// always indented, so a value that reaches that line is truncated.
func (r *jsonReader) Read(p []byte) (int, error) {
	if r.offset == len(r.line) {
		if err := r.nextLine(); err != nil {
			return 0, err
		}
	}
	if r.offset == 0 && r.lines.Number > r.firstLine && startsJSON(r.line) && r.indent <= r.firstIndent {
		return 0, io.EOF
	}
	if r.size > maxText {
		return 0, fmt.Errorf("line %d: JSON object exceeds 64 MiB; export one row per line", r.firstLine)
	}
	n := copy(p[:min(len(p), maxRead)], r.line[r.offset:])
	r.offset += n
	r.size += n
	return n, nil
}

// parsedObject is the rows in a JSON object, or the reason why it can't be read.
type parsedObject struct {
	line  int
	rows  []object
	fault error
}

// addObject queues valid JSON for the first stage.
func (p *parser) addObject(line int, text []byte) error {
	return p.objects.add(len(text), func() parsedObject {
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
