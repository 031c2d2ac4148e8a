// Package review finds the edits to the prices table in schema.hcl that would alter, lose or duplicate the nodes' rows.
//
// Postgres accepts many such edits, and the damage shows only when a node inserts a price. For example, the owner adds
// a column with this fill:
//
//	fill = sql("price / (highest - lowest)")
//
// The migration succeeds on an empty table. Later, all members observe 3192.43, so highest - lowest is 0, the insert
// fails, and the price is missing.
//
// The review finds that beforehand. It has Postgres evaluate each type, expression and key of the file on a few sample
// rows, one of which has lowest = highest. It uses only read-only SELECTs, which need no table and no privilege, fire
// no trigger, and show which object is at fault.
//
// The samples are only a guess at the owner's network, so each problem has a [Severity]. The members of any network
// can agree exactly, so the fill above is [Harmful], and migrate rejects it. The fill
// CASE pair WHEN 'ETH-USD' THEN 1 END fails too, because it is null for the sample of SOL-USD. But the owner's network
// may have only ETH-USD, so that fill is [Risky], and migrate applies it with a warning.
package review

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"ariga.io/atlas/sql/postgres"

	"github.com/gossip-price/gossip-price/migrations/columns"
	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// Problem is a finding about an object of the prices table.
type Problem struct {
	Object   any    // the table, or one of its columns, indexes, checks or keys
	Text     string // names the line and the fix
	Severity Severity
}

// review is the state of one call to Prices.
type review struct {
	tx   *sql.Tx
	file *schemafile.File

	// steps turn a row that a node sends into the row that Postgres stores. checkColumns builds them.
	steps []step
	// unsampled lists the columns for which the samples have no value. SQL that mentions one of them can't be tested.
	unsampled []string
	// networkSpecific lists the columns that are computed from a network word, a time word or another such column.
	// The samples have values for them, but the owner's network may have quite different ones.
	networkSpecific []string

	problems []Problem
	err      error // the first failure of the review itself, such as a lost connection; no query runs after it
}

// Prices returns the problems of the file's prices table. It changes nothing.
func Prices(ctx context.Context, tx *sql.Tx, file *schemafile.File) ([]Problem, error) {
	r := review{tx: tx, file: file}
	r.markColumnsOutsideFile(ctx)
	r.checkTable()
	if r.canQuerySamples(ctx) {
		r.checkColumns(ctx)
		r.checkConstraints(ctx)
		r.checkKeys(ctx)
	}
	if r.err != nil {
		return nil, fmt.Errorf("check schema.hcl against sample rows: %w", r.err)
	}
	return r.problems, nil
}

// markColumnsOutsideFile marks the columns that only the database has as unsampled. The owner added them with SQL or
// removed them from the file, and the file's expressions may still use them.
func (r *review) markColumnsOutsideFile(ctx context.Context) {
	const storedColumns = `SELECT string_agg(attname, E'\n') FROM pg_attribute
		WHERE attrelid = to_regclass(quote_ident(current_schema()) || '.prices') AND attnum > 0`
	var stored sql.NullString
	r.err = r.tx.QueryRowContext(ctx, storedColumns).Scan(&stored)
	for name := range strings.Lines(stored.String) {
		name = strings.TrimSuffix(name, "\n")
		if _, inFile := r.file.Prices.Column(name); !inFile {
			r.unsampled = append(r.unsampled, name)
		}
	}
}

// checkTable checks that the file has everything that nodes use.
func (r *review) checkTable() {
	prices := r.file.Prices
	for _, used := range columns.All().Columns {
		if _, found := prices.Column(used.Name); !found {
			r.report(Harmful, prices, "has no column %s, which nodes need; restore it, and create a view if you want other columns",
				used.Name)
			r.unsampled = append(r.unsampled, used.Name)
		}
	}
	if _, found := r.file.Schema.Table("price_store"); !found {
		r.report(Harmful, prices, "needs the table price_store beside it; restore that table")
	}
	if schemafile.Attribute[*postgres.Partition](prices.Attrs) != nil {
		r.report(Risky, prices, "has a partition block, so nodes can't store a row until its partition exists; "+
			"create the partitions, or leave the block out and run migrate --partition")
	}
}

// canQuerySamples reports whether the samples work without any SQL from the file. A hardened server may deny a function
// that they need, and that must not be blamed on the file.
func (r *review) canQuerySamples(ctx context.Context) bool {
	return r.query(ctx, "SELECT bool_and(prices IS NOT NULL) FROM "+r.storedRows()).outcome == isTrue
}

// report records a problem. Its text starts with the object's name and line, which the format continues.
func (r *review) report(severity Severity, object any, format string, arguments ...any) {
	text := r.file.Describe(object) + " " + fmt.Sprintf(format, arguments...)
	r.problems = append(r.problems, Problem{Object: object, Text: text, Severity: severity})
}

// reportFailedInsert records that the insert of a sample would fail. culprit is the part of the object that is at
// fault, such as "a fill".
func (r *review) reportFailedInsert(severity Severity, object any, culprit, reason string) {
	switch severity {
	case Harmful:
		r.report(Harmful, object, "has %s that would make inserts fail: %s; correct it", culprit, reason)
	case Risky:
		r.report(Risky, object, "has %s that fails for a sample price of ETH-USD, SOL-USD or BTC-USD: %s; "+
			"correct it, unless your network's rows can't cause that", culprit, reason)
	}
}
