// Package sqldb reads the result of a query into a slice.
package sqldb

import (
	"context"
	"database/sql"
)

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
