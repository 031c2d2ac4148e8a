package rows

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
)

// betweenObjects are the characters of a list of objects. The list itself is never held in memory.
const betweenObjects = "[], \t"

// jsonReader finds the objects of a text. Unlike a json.Decoder, it goes on after a broken one.
type jsonReader struct {
	lines  *lineReader
	handle func(*Entry) error
	open   *openObject // nil between objects
}

// openObject is an object whose closing brace has not been read yet.
type openObject struct {
	line   int
	indent int // of that line
	depth  int
	text   []byte // at most maxText bytes and a line
}

// readJSON reads from the current line on.
func readJSON(lines *lineReader, handle func(*Entry) error) error {
	r := &jsonReader{lines: lines, handle: handle}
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
	line := strings.TrimSuffix(input.Trim(r.lines.text), "+") // psql marks a line end inside a value
	// Programs indent nested objects. So this line begins the next row, and the open one is cut off.
	if r.open != nil && beginsJSON(line) && indentOf(r.lines.text) <= r.open.indent {
		if err := r.closeObject(); err != nil {
			return err
		}
	}
	if r.open == nil && json.Valid([]byte(line)) {
		return r.readValue(r.lines.number, []byte(line))
	}
	return r.readPieces(line)
}

// indentOf counts the bracket of a list as a blank, because json_agg aligns its rows behind it.
func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, "[ \t")) }

// readPieces reads a line that has several objects, or a part of one.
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
			return fmt.Errorf("line %d: a JSON object of more than 64 MiB: write a row a line", r.open.line)
		}
		if r.open.depth > 0 {
			return nil
		}
		if err := r.closeObject(); err != nil {
			return err
		}
	}
}

// consume adds the part of a line that belongs to the object, and returns the rest.
func (o *openObject) consume(line string) (rest string) {
	end := o.findEnd(line)
	behind := strings.TrimLeft(line[end:], betweenObjects)
	if behind != "" && behind[0] != '{' {
		end = len(line) // other text behind a row makes that row fail
	}
	o.text = append(o.text, line[:end]...)
	o.text = append(o.text, '\n')
	return line[end:]
}

// findEnd counts braces. It returns the position behind the closing one, or else the length of the line.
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

// closeObject hands on the rows of the open object, or the reason why it is broken.
func (r *jsonReader) closeObject() error {
	o := r.open
	if o == nil {
		return nil
	}
	r.open = nil
	var value json.RawMessage
	if err := json.Unmarshal(o.text[:len(o.text)-1], &value); err != nil {
		return r.handle(&Entry{Line: o.line, Fault: err})
	}
	return r.readValue(o.line, value)
}

// readValue hands on the rows of an object, or of a list of objects. The text is valid JSON.
func (r *jsonReader) readValue(line int, text []byte) error {
	if text[0] != '[' {
		return r.readObject(line, text)
	}
	var items []json.RawMessage
	if err := json.Unmarshal(text, &items); err != nil {
		return r.handle(&Entry{Line: line, Fault: err})
	}
	for _, item := range items {
		if err := r.readObject(line, item); err != nil {
			return err
		}
	}
	return nil
}

func (r *jsonReader) readObject(line int, text []byte) error {
	o, parseErr := parseObject(text)
	rows, unwrapErr := o.unwrap()
	if fault := cmp.Or(parseErr, unwrapErr); fault != nil {
		return r.handle(&Entry{Line: line, Fault: fault})
	}
	for _, row := range rows {
		if err := r.handle(row.entry(line)); err != nil {
			return err
		}
	}
	return nil
}
