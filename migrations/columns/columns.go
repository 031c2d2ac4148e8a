// Package columns names the columns of the table prices, and converts between their text and a consensus.Row.
// The statements of the price store and the rights of the nodes' roles are made from its table.
// The top of migrations/schema.hcl says how to add a column.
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

// table has a line for each column: its name, its type in Postgres, its field of r, how that is written, and
// how it is read. Values are text without line breaks, which Postgres and SQLite both take.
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
		// Nodes may not write it. Readers follow the table by it, so a future time would hide later rows.
		column("created_time", "timestamptz", &r.CreatedTime, nil, cached(parseStoredTime)),
	}
}

// Column is a column of the table prices.
type Column struct {
	Name string
	Type string // in Postgres, without a precision

	null   bool               // NULL is read as the field's zero value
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

// Set is the columns of a statement, in its order. It is not safe for concurrent use.
type Set struct {
	Columns []Column

	row *consensus.Row // the columns read and set its fields
}

// All returns all columns.
func All() *Set {
	return filter(func(Column) bool { return true })
}

// Written returns the columns that nodes write.
func Written() *Set {
	return filter(func(c Column) bool { return c.format != nil })
}

// Named returns the columns that have one of these names.
func Named(names ...string) *Set {
	return filter(func(c Column) bool { return slices.Contains(names, c.Name) })
}

func filter(keep func(Column) bool) *Set {
	row := new(consensus.Row)
	kept := slices.DeleteFunc(table(row), func(c Column) bool { return !keep(c) })
	return &Set{Columns: kept, row: row}
}

// String returns the names as a list for SQL: "id, network, ..".
func (s *Set) String() string {
	names := make([]string, len(s.Columns))
	for i, c := range s.Columns {
		names[i] = c.Name
	}
	return strings.Join(names, ", ")
}

// Encode returns the text of each column of a row. The set must have only columns that nodes write.
func (s *Set) Encode(row *consensus.Row) []string {
	*s.row = *row
	values := make([]string, len(s.Columns))
	for i, c := range s.Columns {
		values[i] = c.format()
	}
	return values
}

// Decode reads a row of a statement that selected the set. A nil value is NULL. It checks the form of each
// value and verifies nothing. Errors wrap global.ErrMalformed.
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

// DecodePart is Decode for values of which some can't be read. It returns the names of those columns, whose
// fields mean nothing.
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

// Text returns one of the values that Decode takes, unchecked. It is empty if the set lacks the column.
func (s *Set) Text(values [][]byte, name string) string {
	for i, c := range s.Columns {
		if c.Name == name {
			return string(values[i])
		}
	}
	return ""
}
