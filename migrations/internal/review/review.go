// Package review checks the prices table of schema.hcl against the rows that nodes write.
//
// Postgres evaluates each type, expression and key on sample rows, in a read-only SELECT. That needs no table and no
// privilege, fires no trigger, and tells which object is at fault.
//
// The samples only guess at the user's network. So a failure counts as harmful only if it would occur in every network.
package review

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// Problem is a finding about an object of the prices table.
type Problem struct {
	Object any    // the table, or one of its columns, indexes, checks or keys
	Text   string // names the line and the fix
	// Harmful means that a network's ordinary rows would be altered, lost or duplicated. Otherwise, that depends on the
	// network, and may be what the owner wants.
	Harmful bool
}

// The samples can't predict the values of these columns and SQL words. Another time may decide a condition differently,
// but SQL that can't process the samples' times can't process any others either.
var (
	names = []string{"network", "pair", "first_signer", "select", "current_setting", "current_user", "session_user"}
	times = []string{"round_time", "observed_time", "lastsigned_time", "now"}
)

type review struct {
	tx   *sql.Tx
	file *schemafile.File

	steps    []step   // turn a node's row into a stored row
	unknown  []string // the columns that the samples don't have
	specific []string // the columns and SQL words whose values may be different in the user's network
	problems []Problem
	err      error // the first failure, after which the results are meaningless
}

// Prices returns the problems of the file's prices table. It changes nothing.
func Prices(ctx context.Context, tx *sql.Tx, file *schemafile.File) ([]Problem, error) {
	r := review{tx: tx, file: file, specific: slices.Concat(names, times)}
	const storedColumns = `SELECT string_agg(attname, E'\n') FROM pg_attribute
		WHERE attrelid = to_regclass(quote_ident(current_schema()) || '.prices') AND attnum > 0`
	var stored sql.NullString
	r.err = tx.QueryRowContext(ctx, storedColumns).Scan(&stored)
	for name := range strings.Lines(stored.String) {
		name = strings.TrimSuffix(name, "\n")
		if _, inFile := file.Prices.Column(name); !inFile { // the owner added it with SQL
			r.unknown = append(r.unknown, name)
		}
	}
	r.table()
	// A hardened server may deny a function that the samples need. That must not be blamed on the file.
	if r.ask(ctx, "SELECT bool_and(prices IS NOT NULL) FROM "+r.stored()).yes {
		r.columns(ctx)
		r.checks(ctx)
		r.keys(ctx)
	}
	if r.err != nil {
		return nil, fmt.Errorf("check schema.hcl against sample rows: %w", r.err)
	}
	return r.problems, nil
}

func (r *review) report(object any, harmful bool, text string) {
	r.problems = append(r.problems, Problem{object, r.file.Describe(object) + " " + text, harmful})
}

func (r *review) harm(object any, format string, arguments ...any) {
	r.report(object, true, fmt.Sprintf(format, arguments...))
}

func (r *review) caution(object any, format string, arguments ...any) {
	r.report(object, false, fmt.Sprintf(format, arguments...))
}

// fails reports that an insert of a sample row would fail. part says what is at fault, such as "has a fill that".
func (r *review) fails(object any, certain bool, part, reason string) {
	if certain {
		r.harm(object, "%s would make inserts fail: %s; correct it", part, reason)
	} else {
		r.caution(object, "%s fails for a sample price of ETH-USD, SOL-USD or BTC-USD: %s; "+
			"correct it, unless your network's rows can't cause that", part, reason)
	}
}

// isSpecific reports whether the value of some SQL may be different in the user's network.
func (r *review) isSpecific(fromFile ...string) bool { return mentions(fromFile, r.specific...) }

// answer is the result of a query for a boolean. With all of its fields empty, the query proved nothing.
type answer struct {
	yes, no bool
	mistake *pgconn.PgError // an error that the file's SQL caused
	certain bool            // the user's rows would cause it too
}

// ask runs a query that contains the given SQL from the file.
func (r *review) ask(ctx context.Context, query string, fromFile ...string) answer {
	if r.err != nil || mentions(fromFile, r.unknown...) {
		return answer{}
	}
	const begin = "SAVEPOINT review; SET LOCAL transaction_read_only = on; SET LOCAL statement_timeout = '10s'"
	if _, r.err = r.tx.ExecContext(ctx, begin); r.err != nil {
		return answer{}
	}
	var result sql.NullBool
	err := r.tx.QueryRowContext(ctx, query).Scan(&result)
	failure, rejected := errors.AsType[*pgconn.PgError](err)
	if !rejected && err != nil {
		r.err = err
		return answer{}
	}
	_, r.err = r.tx.ExecContext(ctx, "ROLLBACK TO review; RELEASE review")
	if rejected && r.isMistake(failure, fromFile) {
		return answer{mistake: failure, certain: r.isCertain(failure, fromFile)}
	}
	return answer{yes: result.Valid && result.Bool, no: result.Valid && !result.Bool}
}

// isMistake reports whether an insert would fail with this error too. Other errors come from the circumstances, such as
// a call to nextval in a read-only query.
func (r *review) isMistake(failure *pgconn.PgError, fromFile []string) bool {
	switch failure.Code {
	case "42501": // insufficient privilege
		return false
	case "42P01": // undefined table, which the migration may be about to create
		isQueried := func(t *schema.Table) bool { return mentions(fromFile, "select") && mentions(fromFile, t.Name) }
		return !slices.ContainsFunc(r.file.Schema.Tables, isQueried) && !mentions(fromFile, "nextval")
	}
	// Bad data, a domain's constraint, invalid SQL, or an error that a function raises.
	return slices.Contains([]string{"22", "23", "42", "P0"}, failure.Code[:2])
}

// isCertain reports whether a mistake is independent of the network.
func (r *review) isCertain(mistake *pgconn.PgError, fromFile []string) bool {
	switch class := mistake.Code[:2]; {
	case class == "42", mistake.Code == "22023": // invalid SQL, or an invalid argument such as a time zone
		return !mentions(fromFile, "current_setting") // the nodes' role may have the setting
	case mistake.Code == "22003" && mentions(fromFile, "price", "lowest", "highest"): // out of range
		return false
	default:
		isTime := func(word string) bool { return slices.Contains(times, word) }
		return class == "22" && !mentions(fromFile, slices.DeleteFunc(slices.Clone(r.specific), isTime)...)
	}
}

// mentions reports whether any of the SQL contains one of the words.
func mentions(fromFile []string, words ...string) bool {
	text := strings.Join(fromFile, " ")
	return slices.ContainsFunc(words, func(word string) bool {
		return regexp.MustCompile(`(?i)(^|\W)` + regexp.QuoteMeta(word) + `(\W|$)`).MatchString(text)
	})
}

// group puts parentheses around SQL from the file, which may end with a comment.
func group(expression string) string { return "(" + expression + "\n)" }
