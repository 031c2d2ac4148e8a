package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// sqliteDialect has the statements and errors of SQLite, for writers and readers.
type sqliteDialect struct{}

// readStatement looks up each pair in its own round. CROSS JOIN makes that one probe of an index for each.
func (sqliteDialect) readStatement(own []consensus.Row, also []string, selected *columns.Set) statement {
	places := map[string]map[price.Pair]string{} // own ids by round and pair
	for i := range own {
		round := timeText(own[i].RoundTime.Time)
		if places[round] == nil {
			places[round] = map[price.Pair]string{}
		}
		places[round][own[i].Pair] = own[i].ID.String()
	}
	text := fmt.Sprintf(`SELECT %[1]s FROM prices WHERE rowid IN (
			SELECT prices.rowid
			FROM json_each($2) AS rounds CROSS JOIN json_each(rounds.value) AS pairs CROSS JOIN prices
			WHERE network = $1 AND round_time = rounds.key AND pair = pairs.key
			ORDER BY row_number() OVER (
				PARTITION BY pair, round_time ORDER BY prices.id = pairs.value DESC, created_time, prices.id)
			LIMIT %[2]d)
		UNION ALL
		SELECT %[1]s FROM prices WHERE id IN (SELECT value FROM json_each($3))`,
		selected, 2*len(own))
	return statement{text: text, arguments: []any{networkOf(own), jsonText(places), jsonText(also)}}
}

func (sqliteDialect) insertStatement(rows []consensus.Row, returned *columns.Set) statement {
	written := columns.Written()
	encoded := encodeByID(rows, written)
	var values []any
	for _, row := range encoded {
		for _, text := range row {
			values = append(values, text)
		}
	}
	tuple := "(?" + strings.Repeat(", ?", len(written.Columns)-1) + ")"
	tuples := tuple + strings.Repeat(", "+tuple, len(encoded)-1)
	text := fmt.Sprintf("INSERT INTO prices (%s) VALUES %s ON CONFLICT DO NOTHING RETURNING %s",
		written, tuples, returned)
	return statement{text: text, arguments: values, writes: true}
}

func (sqliteDialect) timeAsText(expression string) string { return expression }

func (sqliteDialect) classify(err error) errorKind {
	if file.HasCode(err, sqlite3.SQLITE_CONSTRAINT, sqlite3.SQLITE_TOOBIG, sqlite3.SQLITE_MISMATCH) {
		return rowRefused
	}
	return otherError
}

func (sqliteDialect) Rights(context.Context) (excess, missing []string, err error) {
	return nil, nil, nil
}

// result holds all rows of a statement, whose LIMIT bounds them. Visitors write to the caller's variables, so
// they can't run in a disk job: the job may outlive the caller.
type result [][][]byte

func (r result) each(visit visitor) error {
	for _, values := range r {
		if err := visit(values); err != nil {
			return err
		}
	}
	return nil
}

// querySQLite runs a statement. It blocks for as long as the disk does.
func querySQLite(ctx context.Context, db *sql.DB, st statement) (all result, err error) {
	rows, err := db.QueryContext(ctx, strings.ReplaceAll(st.text, "$", "?"), st.arguments...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	names, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	targets := make([]any, len(names))
	for rows.Next() {
		values := make([][]byte, len(names))
		for i := range values {
			targets[i] = &values[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		all = append(all, values)
	}
	return all, rows.Err()
}
