// Package rows parses price rows exported by other programs, as JSON or as a table. It may use consensus, but no
// network or disk.
//
// One rule keeps this safe: input is accepted only if ordinary tools would see the same values in it. An
// ambiguous value is therefore rejected even if one interpretation is validly signed, and no line that
// contains data is skipped.
//
// The JSON and table readers split the input into text records, and each record is then decoded into a row.
// Rows are parsed on all cores, a batch at a time.
package rows

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// Entry is a row from the input, or a piece of input that could not be parsed as a row.
type Entry struct {
	Line  int           // line on which the entry starts
	Row   consensus.Row // not verified; zero if Fault is set
	Fault error         // why the entry could not be parsed
	// Verdict is the result of the check passed to Check. It is nil if Fault is set.
	Verdict error

	record record
}

// Read streams the input, calling handle for each entry. It continues after an entry with a Fault, but stops
// if handle returns an error.
func Read(in io.Reader, handle func(*Entry) error) error {
	return Check(in, func(*consensus.Row) error { return nil }, func(entries []*Entry) error {
		for _, e := range entries {
			if err := handle(e); err != nil {
				return err
			}
		}
		return nil
	})
}

// Check is like Read, but also calls check for each row, concurrently. It passes the entries to handle in order,
// several at a time.
func Check(in io.Reader, check func(*consensus.Row) error, handle func([]*Entry) error) error {
	p := &parser{check: check, signData: newSignDataCache()}
	p.objects.handle, p.entries.handle = p.addObjects, handle
	err := p.read(bufio.NewReaderSize(flushingReader{in, p.flush}, maxBatch))
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return cmp.Or(p.flush(), err) // an error from handle takes priority, because it interrupts the reading
}

// parser decodes the input in two stages, because a JSON object can contain any number of rows. A table needs only
// the second.
type parser struct {
	check    func(*consensus.Row) error
	signData signDataCache
	objects  batch[parsedObject]
	entries  batch[*Entry]
}

// read queues all rows. It may return io.EOF at the end of the input.
func (p *parser) read(in io.Reader) error {
	text, err := global.Text(in)
	if err != nil {
		return fmt.Errorf("read input: %w", err)
	}
	lines := input.NewLines(text, maxText)
	lines.Ignore = hasNoContent
	if err := skipToContent(lines); err != nil {
		return err
	}
	if startsJSON(lines.Text) {
		return readJSON(lines, p)
	}
	return readTable(lines, p)
}

// add queues the entry that split returns, which has either a record or a Fault. size is roughly the length of its text.
func (p *parser) add(size int, split func() Entry) error {
	return p.entries.add(size, func() *Entry {
		e := split()
		if e.Fault == nil {
			e.Row, e.Fault = e.record.decode(p.signData)
		}
		if e.Fault == nil {
			e.Verdict = p.check(&e.Row)
		}
		return &e
	})
}

func (p *parser) flush() error {
	if err := p.objects.flush(); err != nil {
		return err
	}
	return p.entries.flush()
}

func startsJSON(line string) bool {
	line = input.Trim(line)
	return strings.HasPrefix(line, "{") || strings.HasPrefix(line, "[")
}

const exportHint = "export again with all columns as text " +
	"(pandas: dtype=str, DuckDB: all_varchar=true, Excel: type Text, jq: no tonumber, psql: PGDATESTYLE=ISO)"

// Explain annotates a verification error if an export tool may have altered the row. A forger
// can imitate any tool, so the message never says the row is harmless.
func (e *Entry) Explain(fault error) error {
	if fault == nil || e.Fault != nil {
		return fault
	}
	if missing := e.missingNames(); len(missing) > 0 {
		return fmt.Errorf("%w; missing %s (export all columns)", fault, strings.Join(missing, ", "))
	}
	if !errors.Is(fault, global.ErrMalformed) || e.Row.VerifyID() == nil || !e.mayBeConverted() {
		return fault
	}
	const change = "rounded the price, or dropped the milliseconds or the time zone"
	return fmt.Errorf("%w; either the row is forged or an export tool %s; %s", fault, change, exportHint)
}

// CheckContent returns e.Fault, or an error if the row is incomplete or doesn't match its ID. It does not
// verify signatures. The ID and network may be missing, because a transaction doesn't include them.
func (e *Entry) CheckContent() error {
	if e.Fault != nil {
		return e.Fault
	}
	missing := e.missingNames()
	if len(missing) == 0 {
		return e.Explain(e.Row.VerifyID())
	}
	if slices.ContainsFunc(missing, func(name string) bool { return name != "id" && name != "network" }) {
		return e.Explain(global.ErrMalformed)
	}
	return nil
}

func (e *Entry) missingNames() []string {
	present := func(name string) bool { return e.record.value(name) != "" }
	return slices.DeleteFunc(slices.Clone(requiredColumns), present)
}

// mayBeConverted reports whether a conversion of the price or the times could explain why the row is invalid.
func (e *Entry) mayBeConverted() bool {
	if pair, _ := input.Pair(string(e.Row.Pair)); pair != e.Row.Pair {
		return false // the error already names the pair
	}
	return !e.record.priceIsText || e.record.value("observed_time") != e.Row.ObservedTime.Format(consensus.TimeFormat)
}
