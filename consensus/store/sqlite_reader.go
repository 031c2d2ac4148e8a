package store

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"

	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
)

// sqliteReader reads a price store in an SQLite file. It opens the file for each statement, so it holds no
// lock while its caller waits, and nodes may start and stop at any time.
type sqliteReader struct {
	sqliteDialect
	path string
	slot chan struct{} // has an entry while the one goroutine runs that may use the disk
}

func openSQLiteReader(ctx context.Context, path string) (database, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r := &sqliteReader{path: path, slot: make(chan struct{}, 1)}
	if err := r.query(ctx, statement{text: "SELECT id FROM prices LIMIT 0"}, nil); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *sqliteReader) query(ctx context.Context, st statement, visit visitor) error {
	select {
	case r.slot <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	var rows [][][]byte // the LIMIT of the statement bounds them
	err := runDetached(ctx, func() error {
		defer func() { <-r.slot }()
		return file.ReadPrices(ctx, r.path, func(db *sql.DB) (err error) {
			rows, err = collectRows(ctx, db, st)
			return err
		})
	})
	if err != nil {
		return fmt.Errorf("%s: %w", r.path, err)
	}
	for _, values := range rows {
		if err := visit(values); err != nil {
			return err
		}
	}
	return nil
}

// collectRows returns the whole result of a statement.
func collectRows(ctx context.Context, db *sql.DB, st statement) (rows [][][]byte, err error) {
	err = visitRows(ctx, db, st, func(values [][]byte) error {
		row := make([][]byte, len(values))
		for i, value := range values {
			row[i] = bytes.Clone(value)
		}
		rows = append(rows, row)
		return nil
	})
	return rows, err
}

func (r *sqliteReader) Close() error { return nil }
