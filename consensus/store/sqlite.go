package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// busyWait bounds the wait for the write lock, in milliseconds. Writers hold it for one statement at most.
	busyWait = "15000"
	// openWait is how long to try to open a file that others open at the same time, openRetry the time between two tries.
	openWait  = 15 * time.Second
	openRetry = 10 * time.Millisecond
)

// sqliteFile is an SQLite file, which several processes may share.
type sqliteFile struct {
	db   *sql.DB
	path string
	file os.FileInfo // of the path, when it was opened
}

func openSQLite(ctx context.Context, path string) (database, error) {
	for began := time.Now(); ; {
		db, err := file.Open(ctx, path, file.Prices(), "busy_timeout("+busyWait+")")
		if err == nil {
			db.SetMaxOpenConns(maxConns)
			opened, _ := os.Stat(path) // insert reports an error
			return &sqliteFile{db, path, opened}, nil
		}
		// The change to WAL mode does not wait by itself.
		if !file.HasCode(err, sqlite3.SQLITE_BUSY) || time.Since(began) > openWait || !global.Wait(ctx, openRetry) {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
}

// CheckPriceFile returns an error that wraps global.ErrSchema if this program can't use the SQLite price
// store at a path, such as that of a later version. It changes nothing. A missing file is no error.
func CheckPriceFile(ctx context.Context, path string) error {
	if err := file.Prices().Check(ctx, path); err != nil {
		return fmt.Errorf("check price store %s: %w", path, err)
	}
	return nil
}

// readStatement looks up each pair in its own round. CROSS JOIN makes that one probe of an index for each.
func (s *sqliteFile) readStatement(own []consensus.Row, also []string) statement {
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
		rowColumns, 2*len(own))
	return statement{text, []any{networkOf(own), jsonText(places), jsonText(also)}}
}

func (s *sqliteFile) query(
	ctx context.Context, take func([][]byte) error, statement string, arguments ...any,
) (err error) {
	for i, argument := range arguments {
		if list, is := argument.([]string); is {
			arguments[i] = jsonText(list)
		}
	}
	rows, err := s.db.QueryContext(ctx, strings.ReplaceAll(statement, "$", "?"), arguments...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	names, err := rows.Columns()
	if err != nil {
		return err
	}
	columns, places := make([][]byte, len(names)), make([]any, len(names))
	for i := range columns {
		places[i] = (*sql.RawBytes)(&columns[i])
	}
	for rows.Next() {
		if err := rows.Scan(places...); err != nil {
			return err
		}
		if err := take(columns); err != nil {
			return err
		}
	}
	return rows.Err()
}

func (s *sqliteFile) insert(ctx context.Context, take func([][]byte) error, rows [][]string) error {
	if len(rows) == 0 {
		return nil
	}
	// What is written to a deleted file is lost when the process ends.
	if found, err := os.Stat(s.path); err != nil || !os.SameFile(found, s.file) {
		return fmt.Errorf("%s was deleted or replaced while it is in use: start the node again", s.path)
	}
	var values []any
	for _, row := range rows {
		for _, text := range row {
			values = append(values, text)
		}
	}
	row := ", (?" + strings.Repeat(", ?", len(rows[0])-1) + ")"
	return s.query(ctx, take, "INSERT INTO prices ("+written+") VALUES "+strings.Repeat(row, len(rows))[2:]+
		" ON CONFLICT DO NOTHING RETURNING id, created_time", values...)
}

func (s *sqliteFile) refused(err error) bool {
	return file.HasCode(err, sqlite3.SQLITE_CONSTRAINT, sqlite3.SQLITE_TOOBIG, sqlite3.SQLITE_MISMATCH)
}

func (s *sqliteFile) Rights(context.Context) (excess, missing []string, err error) {
	return nil, nil, nil
}

func (s *sqliteFile) Close() error { return s.db.Close() }
