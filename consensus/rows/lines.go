package rows

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
)

// maxText is the maximum size in bytes of a line, a JSON object or a table row. A row is under 8 KiB, and an
// API response is a few MiB.
const maxText = 64 << 20

// framePattern matches the borders, headings and footers that SQL shells print around a result. None of them
// can contain a price.
var framePattern = regexp.MustCompile(`^(` +
	`[-+|: ┌├└]*(---|───)[-+|: ─┬┼┴┐┤┘]*` +
	`|\(\d+ (rows?|Zeilen?|lignes?|filas?)\)` +
	`|row_to_json|to_jsonb?|jsonb?_agg|jsonb_pretty|array_to_json|jsonb?_build_object` +
	`)$`)

// maxFrame is the size in bytes of the longest line that is matched against framePattern.
const maxFrame = 1 << 20

// lineReader reads lines of up to maxText bytes. Lines that match framePattern are returned as empty.
type lineReader struct {
	text   string // the current line, without its line ending
	number int

	source *bufio.Reader
	limit  *io.LimitedReader // between source and the input
}

func newLineReader(text io.Reader) *lineReader {
	limit := &io.LimitedReader{R: text}
	return &lineReader{source: bufio.NewReader(limit), limit: limit}
}

// skipToContent advances to the next non-empty line, or returns io.EOF.
func (r *lineReader) skipToContent() error {
	for {
		if err := r.next(); err != nil || r.text != "" {
			return err
		}
	}
}

// next advances by one line, or returns io.EOF.
func (r *lineReader) next() error {
	r.number++
	r.limit.N = maxText
	line, err := r.source.ReadString('\n') // a bufio.Scanner would rescan a long line after every read
	switch {
	case r.limit.N == 0:
		return fmt.Errorf("line %d: line exceeds 64 MiB; export one row per line", r.number)
	case errors.Is(err, io.EOF) && line == "":
		return io.EOF
	case err != nil && !errors.Is(err, io.EOF):
		return fmt.Errorf("read line %d: %w", r.number, err)
	}
	r.text = strings.TrimRight(line, "\n\x1a") // DOS ends a file with Ctrl-Z
	trimmed := input.Trim(r.text)
	if trimmed == "" || (len(trimmed) <= maxFrame && framePattern.MatchString(trimmed)) {
		r.text = ""
	}
	return nil
}
