// Package sqldb reads the rows and the errors that SQL statements return. It may use database/sql and the Postgres
// driver, but knows nothing about the schema.
package sqldb

import (
	"context"
	"database/sql"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// SetSearchPath sets search_path to $1. It is scoped to the transaction, so the setting doesn't leak to other clients
// of a pooler.
const SetSearchPath = "SELECT set_config('search_path', $1, true)"

// LockNotAvailable is the SQLSTATE of a statement that exceeded lock_timeout.
const LockNotAvailable = "55P03"

// State returns the SQLSTATE of an error from a Postgres server (PostgreSQL manual, appendix A), or "00000" for any
// other error. Its first two characters are its class.
func State(err error) string {
	if failure, is := errors.AsType[*pgconn.PgError](err); is && len(failure.Code) == 5 {
		return failure.Code
	}
	return "00000"
}

// Querier is implemented by *sql.Tx and *sql.DB.
type Querier interface {
	QueryContext(ctx context.Context, query string, arguments ...any) (*sql.Rows, error)
}

// Collect runs a query and returns a T for each row. fields returns the destinations of a row's columns.
func Collect[T any](ctx context.Context, db Querier, fields func(*T) []any, query string, arguments ...any) ([]T, error) {
	rows, err := db.QueryContext(ctx, query, arguments...)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	var values []T
	for rows.Next() {
		var value T
		if err := rows.Scan(fields(&value)...); err != nil {
			return nil, err
		}
		values = append(values, value)
	}
	return values, rows.Err()
}

// Strings runs a single-column query and returns the values.
func Strings(ctx context.Context, db Querier, query string, arguments ...any) ([]string, error) {
	return Collect(ctx, db, func(text *string) []any { return []any{text} }, query, arguments...)
}

// Each runs a query with any number of columns, and passes their names and each row's values to visit, which may keep
// them.
func Each[T any](
	ctx context.Context, db Querier, visit func(names []string, values []T), query string, arguments ...any,
) error {
	rows, err := db.QueryContext(ctx, query, arguments...)
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }()
	names, err := rows.Columns()
	if err != nil {
		return err
	}
	targets := make([]any, len(names))
	for rows.Next() {
		values := make([]T, len(names))
		for i := range values {
			targets[i] = &values[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		visit(names, values)
	}
	return rows.Err()
}
