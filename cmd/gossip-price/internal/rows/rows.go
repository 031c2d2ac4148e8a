// Package rows reads rows of prices as programs export them, in JSON or as a table.
//
// One rule keeps it safe: a text is read only if an ordinary reader sees the same values in it. So an
// ambiguous value is refused even if one of its meanings is signed, and no line with data is skipped.
//
// The JSON and table readers split the input into records of text, and each record is then decoded to a row.
package rows

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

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

const (
	keepText = "export it again, and load the columns as text " +
		"(pandas: dtype=str, DuckDB: all_varchar=true, Excel: type Text, jq: no tonumber)"
	keepTimes = "export times as text such as 2026-12-23T17:40:05.123Z (psql: PGDATESTYLE=ISO, Excel: type Text)"
)

// Explain adds to the error of a row's verification what a program may have changed. A forger can imitate
// any program, so the text never calls the row harmless.
func (e *Entry) Explain(fault error) error {
	if fault == nil {
		return nil
	}
	if missing := e.missingNames(); len(missing) > 0 {
		return fmt.Errorf("%w; there is no %s: export all columns", fault, strings.Join(missing, ", "))
	}
	if !errors.Is(fault, global.ErrMalformed) || e.Row.VerifyID() == nil {
		return fault
	}
	change := e.likelyChange()
	if change == "" {
		return fault
	}
	return fmt.Errorf("%w; the row is forged, or a program %s", fault, change)
}

// CheckContent returns the Fault, or an error if the row is incomplete or was changed after its id was
// computed. It checks no signature. The id and the network may be missing: a transaction does not carry them.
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
	return slices.DeleteFunc(slices.Clone(provenNames), func(name string) bool { return e.record.values[name] != "" })
}

// likelyChange returns nothing if the row shows no trace of another program.
func (e *Entry) likelyChange() string {
	observed := e.Row.ObservedTime
	isReformatted := e.record.values["observed_time"] != observed.Format(consensus.TimeFormat)
	pair, _ := input.Pair(string(e.Row.Pair))
	switch {
	case pair != e.Row.Pair:
		return "" // the fault names the pair
	case isReformatted && e.fitsOtherZone():
		return "dropped or changed the time zone: " + keepTimes
	case isReformatted && observed.Equal(observed.Truncate(time.Minute)):
		return "dropped the seconds or milliseconds of its times: " + keepTimes
	case isReformatted && observed.Nanosecond() == 0:
		return "dropped the milliseconds of observed_time: " + keepTimes
	case !e.record.priceIsText:
		return "rounded the price: " + keepText
	default:
		return ""
	}
}

// fitsOtherZone reports whether the id would be right if the times were local ones.
func (e *Entry) fitsOtherZone() bool {
	row := e.Row
	for offset := -12 * time.Hour; offset <= 14*time.Hour; offset += 30 * time.Minute {
		row.RoundTime.Time = e.Row.RoundTime.Add(-offset)
		row.ObservedTime.Time = e.Row.ObservedTime.Add(-offset)
		if row.VerifyID() == nil {
			return true
		}
	}
	return false
}
