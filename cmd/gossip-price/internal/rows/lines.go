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

// maxText bounds a line, a JSON object and a row of a table, in bytes. A row has less than 8 KiB, an answer
// of the API some MiB.
const maxText = 64 << 20

// framePattern matches the lines that SQL shells print around a result. None of them can hold a price.
var framePattern = regexp.MustCompile(`^(` +
	`[-+|: ┌├└]*(---|───)[-+|: ─┬┼┴┐┤┘]*` +
	`|\(\d+ (rows?|Zeilen?|lignes?|filas?)\)` +
	`|row_to_json|to_jsonb?|jsonb?_agg|jsonb_pretty|array_to_json|jsonb?_build_object` +
	`)$`)

// maxFrame bounds the lines that are compared with framePattern, in bytes.
const maxFrame = 1 << 20

// lineReader reads lines of at most maxText bytes. It empties the lines of a frame.
type lineReader struct {
	text   string // the current line, without its end
	number int

	source *bufio.Reader
}

// skipToContent moves on to the next line that is not empty, or returns io.EOF.
func (r *lineReader) skipToContent() error {
	for {
		if err := r.next(); err != nil || r.text != "" {
			return err
		}
	}
}

// next moves on by one line, or returns io.EOF.
func (r *lineReader) next() error {
	r.number++
	line, err := r.readLine()
	r.text = strings.TrimRight(line, "\n\x1a") // DOS ends a file with Ctrl-Z
	trimmed := input.Trim(r.text)
	if trimmed == "" || (len(trimmed) <= maxFrame && framePattern.MatchString(trimmed)) {
		r.text = ""
	}
	return err
}

// readLine takes linear time. A bufio.Scanner would search a long line again after each read.
func (r *lineReader) readLine() (string, error) {
	var parts []string
	size := 0
	for {
		part, err := r.source.ReadSlice('\n')
		parts = append(parts, string(part))
		size += len(part)
		switch {
		case size > maxText:
			return "", fmt.Errorf("line %d: a line of more than 64 MiB: write a row a line", r.number)
		case err == nil, errors.Is(err, io.EOF) && size > 0:
			return strings.Join(parts, ""), nil
		case errors.Is(err, io.EOF):
			return "", io.EOF
		case !errors.Is(err, bufio.ErrBufferFull):
			return "", fmt.Errorf("read line %d: %w", r.number, err)
		}
	}
}
