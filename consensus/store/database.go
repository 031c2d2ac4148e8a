package store

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// database is what differs between Postgres and SQLite.
type database interface {
	// readStatement returns the SELECT of Read. A place is a pair in a round. The statement ranks the entries
	// of each place, the own id first, and its limit cuts the highest ranks: a crowded place hides no other.
	readStatement(own []consensus.Row, also []string, selected *columns.Set) statement
	// insertStatement returns the INSERT of at least one row. Its result has the rows that were new.
	insertStatement(rows []consensus.Row, returned *columns.Set) statement
	// timeAsText returns SQL for the text of a time, in a form that no setting of the session changes.
	timeAsText(expression string) string
	// query runs a statement, and calls visit for each row of its result. It returns when ctx ends.
	query(ctx context.Context, st statement, visit visitor) error
	// classify says what an error of query means. For nil it returns otherError.
	classify(err error) errorKind
	Rights(ctx context.Context) (excess, missing []string, err error)
	Close() error
}

// statement is SQL with the parameters $1, $2 .. and their values.
type statement struct {
	text      string
	arguments []any
	writes    bool // it adds rows
}

// visitor receives one row of a result, which is valid until the visitor returns.
type visitor func(values [][]byte) error

// errorKind tells the errors of a database apart by what helps against them.
type errorKind int

const (
	otherError      errorKind = iota
	rowRefused                // one of the rows is at fault, not the database
	writersConflict           // another writer added rows at the same time
	serverTimeout             // the server has ended the statement
)

// selectList returns the SQL that selects columns in the form that Decode reads.
func selectList(db database, selected *columns.Set) string {
	list := make([]string, len(selected.Columns))
	for i, column := range selected.Columns {
		list[i] = column.Name
		if column.Type == "timestamptz" {
			list[i] = db.timeAsText(column.Name)
		}
	}
	return strings.Join(list, ", ")
}

// encodeByID returns the values of rows, ordered by id. All writers lock rows in that order. Otherwise two of
// them could deadlock.
func encodeByID(rows []consensus.Row, written *columns.Set) [][]string {
	// Encode before sorting: neighbours from one certificate share the text of their signatures.
	byID := make(map[string][]string, len(rows))
	for i := range rows {
		byID[string(rows[i].ID[:])] = written.Encode(&rows[i])
	}
	encoded := make([][]string, 0, len(rows))
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		encoded = append(encoded, byID[id])
	}
	return encoded
}

// networkOf returns the network of a writer's rows, which all have the same one.
func networkOf(rows []consensus.Row) string {
	if len(rows) == 0 {
		return ""
	}
	return rows[0].Network
}

// jsonText returns the JSON of a value whose encoding can't fail.
func jsonText(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

// timeText returns a time as the table's columns have it. SQLite compares times as text.
func timeText(t time.Time) string { return t.UTC().Format(consensus.TimeFormat) }
