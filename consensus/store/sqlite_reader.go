package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
)

// sqliteReader reads a price store in an SQLite file. It opens the file for each statement, so it holds no
// lock while its caller waits, and nodes may start and stop at any time.
type sqliteReader struct {
	sqliteDialect
	path  string
	queue *disk.Queue // runs one statement at a time
}

func openSQLiteReader(ctx context.Context, path string) (database, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r := &sqliteReader{path: path, queue: disk.NewQueue(1)}
	if err := r.query(ctx, statement{text: "SELECT id FROM prices LIMIT 0"}, nil); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *sqliteReader) query(ctx context.Context, st statement, visit visitor) error {
	var rows result
	err := r.queue.Run(ctx, disk.Job{Work: func() error {
		return file.ReadPrices(ctx, r.path, func(db *sql.DB) (err error) {
			rows, err = querySQLite(ctx, db, st)
			return err
		})
	}})
	if err != nil {
		return fmt.Errorf("%s: %w", r.path, err)
	}
	return rows.each(visit)
}

func (r *sqliteReader) Close() error { return nil }
