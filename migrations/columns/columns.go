// Package columns defines the columns of the prices table and converts between their text form and
// consensus.Row. It may use consensus, but no database.
//
// SQL statements and the privileges of node roles are generated from these definitions. See the top of
// migrations/schema.hcl for how to add a column.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package columns

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// table defines each column: its name, its Postgres type, its field in r, its formatter and its parser.
// Values are single-line text in a form that both Postgres and SQLite accept.
func table(r *consensus.Row) []Column {
	return []Column{
		column("id", "text", &r.ID, signing.Digest.String, uncached(signing.ParseDigest)),
		column("network", "text", &r.Network, formatString, parseString),
		column("pair", "text", &r.Pair, formatString, uncached(price.ParsePair)),
		column("price", "numeric", &r.Price, price.Price.String, uncached(price.Parse)),
		column("first_signer", "text", &r.FirstSigner,
			repeated(signing.Address.String), cached(signing.ParseAddress)),
		column("sign_data", "jsonb", &r.SignData, newSignDataFormatter(), cached(parseSignData)),
		column("proof", "jsonb", &r.Proof, formatProof, newProofParser()),
		column("lowest", "numeric", &r.Lowest, price.Price.String, uncached(price.Parse)),
		column("highest", "numeric", &r.Highest, price.Price.String, uncached(price.Parse)),
		column("observers", "integer", &r.Observers, strconv.Itoa, uncached(strconv.Atoi)),
		column("round_time", "timestamptz", &r.RoundTime, repeated(formatTime), cached(parseStoredTime)),
		column("observed_time", "timestamptz", &r.ObservedTime, repeated(formatTime), cached(parseStoredTime)),
		column("lastsigned_time", "timestamptz", &r.LastSignedTime, repeated(formatTime), cached(parseStoredTime)),
		// Only the database sets created_time. Readers tail the table by it, so a future value would hide later
		// rows.
		column("created_time", "timestamptz", &r.CreatedTime, nil, cached(parseStoredTime)),
	}
}

// Column is a column of the prices table.
type Column struct {
	Name string
	Type string // the Postgres type, without precision

	null   bool               // NULL decodes to the field's zero value
	format func() string      // returns the field as text; nil if the database fills the column
	parse  func([]byte) error // sets the field
}

func column[T any](name, postgresType string, field *T, format func(T) string, parse parser[T]) Column {
	var formatField func() string
	if format != nil {
		formatField = func() string { return format(*field) }
	}
	parseField := func(text []byte) (err error) {
		*field, err = parse(text)
		return err
	}
	return Column{Name: name, Type: postgresType, format: formatField, parse: parseField}
}

// orNull marks a column that has null = true in schema.hcl.
func (c Column) orNull() Column {
	c.null = true
	return c
}

// Set is an ordered list of the columns used by a statement. It is not safe for concurrent use.
type Set struct {
	Columns []Column

	row *consensus.Row // scratch row that the columns format from and parse into
}

// All returns all columns.
func All() *Set {
	return filter(func(Column) bool { return true })
}

// Written returns the columns that nodes write.
func Written() *Set {
	return filter(func(c Column) bool { return c.format != nil })
}

// Named returns the columns with the given names, in table order.
func Named(names ...string) *Set {
	return filter(func(c Column) bool { return slices.Contains(names, c.Name) })
}

func filter(keep func(Column) bool) *Set {
	row := new(consensus.Row)
	kept := slices.DeleteFunc(table(row), func(c Column) bool { return !keep(c) })
	return &Set{Columns: kept, row: row}
}

// Names returns the column names.
func (s *Set) Names() []string {
	names := make([]string, len(s.Columns))
	for i, c := range s.Columns {
		names[i] = c.Name
	}
	return names
}

// String returns the column names as a comma-separated SQL list.
func (s *Set) String() string { return strings.Join(s.Names(), ", ") }

// Encode returns the text of each column of row. The set must contain only columns that nodes write.
func (s *Set) Encode(row *consensus.Row) []string {
	*s.row = *row
	values := make([]string, len(s.Columns))
	for i, c := range s.Columns {
		values[i] = c.format()
	}
	return values
}

// Decode parses a result row that contains the set's columns. A nil value is NULL. Decode checks only the
// format of each value, not the proof or signatures. Errors wrap global.ErrMalformed.
func (s *Set) Decode(values [][]byte) (*consensus.Row, error) {
	*s.row = consensus.Row{}
	for i, c := range s.Columns {
		if c.null && values[i] == nil {
			continue
		}
		if err := c.parse(values[i]); err != nil {
			return nil, fmt.Errorf("read row %.80q: %w: %w", s.Text(values, "id"), global.ErrMalformed, err)
		}
	}
	row := *s.row
	return &row, nil
}

// DecodePart is like Decode but skips values it can't parse. It returns the names of those columns; their
// fields in row are undefined.
func (s *Set) DecodePart(values [][]byte) (row consensus.Row, unreadable []string) {
	*s.row = consensus.Row{}
	for i, c := range s.Columns {
		if c.null && values[i] == nil {
			continue
		}
		if c.parse(values[i]) != nil {
			unreadable = append(unreadable, c.Name)
		}
	}
	return *s.row, unreadable
}

// Text returns the raw value of the named column, or "" if the column is not in the set.
func (s *Set) Text(values [][]byte, name string) string {
	for i, c := range s.Columns {
		if c.Name == name {
			return string(values[i])
		}
	}
	return ""
}
