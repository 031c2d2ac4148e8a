package rows

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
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

// jsonReader feeds the input to a decoder, one line at a time.
type jsonReader struct {
	lines   *input.Lines
	decoder jsontext.Decoder

	line   string // the current line, trimmed
	number int    // of that line
	offset int    // of its unread part
	size   int    // bytes read for the current value
	err    error  // from the last Read, which the decoder may report as invalid JSON
}

// readJSON reads JSON values, starting at the current line. It returns io.EOF at the end of the input.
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
	r.line = strings.TrimSuffix(input.Trim(r.lines.Text), "+") + "\n" // psql marks line breaks inside a value with +
	r.number, r.offset = r.lines.Number, 0
}

// readValue queues the value at the current offset. If it is invalid, the fault covers the rest of its line, and any
// further lines before the one in which the decoder gave up.
func (r *jsonReader) readValue(out *parser) error {
	first := r.number
	r.size, r.err = 0, nil
	r.decoder.Reset(r, lenient) // a decoder can't continue after invalid JSON
	text, err := r.decoder.ReadValue()
	if err == nil {
		r.offset -= len(r.decoder.UnreadBuffer()) // from this line, because the decoder reads only when it has run out
		return out.addObject(first, bytes.Clone(text))
	}
	syntax, isInvalid := errors.AsType[*jsontext.SyntacticError](err)
	if !isInvalid || r.err != nil && !errors.Is(r.err, io.EOF) {
		return cmp.Or(r.err, err)
	}
	skipped := parsedObject{line: first, fault: fmt.Errorf("%w in JSON; skipped to the next line", syntax.Err)}
	r.offset = len(r.line)
	if r.number > first { // a truncated row runs into the next one
		skipped.fault, r.offset = fmt.Errorf("%w in JSON; skipped to line %d", syntax.Err, r.number), 0
	}
	return out.objects.add(0, func() parsedObject { return skipped })
}

// Read returns the next part of the current value.
func (r *jsonReader) Read(p []byte) (int, error) {
	if r.size > maxText {
		r.err = fmt.Errorf("line %d: JSON object exceeds 64 MiB; export one row per line", r.number)
	} else if r.offset == len(r.line) {
		r.err = r.nextLine()
	}
	if r.err != nil {
		return 0, r.err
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
