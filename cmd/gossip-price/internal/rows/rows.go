// Package rows reads rows of prices as programs export them, in JSON or as a table.
//
// One rule keeps it safe: a text is read only if an ordinary reader sees the same values in it. So an
// ambiguous value is refused even if one of its meanings is signed, and no line with data is skipped.
//
// json.go and table.go cut a text into records, record.go makes a row of a record, and explain.go says what
// may have changed a row that fails.
package rows

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// Entry is a row of the input, or a part of the input that is no row.
type Entry struct {
	Line  int           // in which the entry begins
	Row   consensus.Row // not verified; zero if Fault is set
	Fault error         // why the entry is no row

	record record
}

// Read calls handle with each entry as it arrives. An entry with a Fault does not end the reading, but an
// error of handle does.
func Read(in io.Reader, handle func(*Entry) error) error {
	text, err := global.Text(in)
	if err != nil {
		return fmt.Errorf("read input: %w", err)
	}
	lines := &lineReader{source: text}
	err = lines.skipToContent()
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case err != nil:
		return err
	case beginsJSON(lines.text):
		return readJSON(lines, handle)
	default:
		return readTable(lines, handle)
	}
}

func beginsJSON(line string) bool {
	line = input.Trim(line)
	return strings.HasPrefix(line, "{") || strings.HasPrefix(line, "[")
}

func newEntry(line int, r record) *Entry {
	row, fault := r.decode()
	return &Entry{Line: line, Row: row, Fault: fault, record: r}
}
