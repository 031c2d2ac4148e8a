package store

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/migrations/columns"
	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/migrations/pgurl"
)

const (
	// maxAnswer bounds a row in bytes. The table's check "prices_length" allows a quarter of it, but an owner
	// can drop that check.
	maxAnswer = 64 << 10
	// postgresCloseTimeout bounds the wait of Close for a server that does not answer.
	postgresCloseTimeout = time.Second
)

// postgres is a Postgres database. All values are sent and read as text: that needs no prepared statements.
// A pooler may drop the parameters with which a connection starts, so no statement relies on them.
type postgres struct {
	pool          *pgxpool.Pool
	searchPath    string // of the URL; empty: that of the session
	hasNoPassword bool   // neither the URL nor a passfile gave one at the start
}

func openPostgres(ctx context.Context, databaseURL string) (database, error) {
	config, err := pgurl.Parse(databaseURL)
	if err != nil {
		return nil, err
	}
	config.MaxConns = min(config.MaxConns, maxConns)
	config.ConnConfig.RuntimeParams["timezone"] = "UTC" // for the owner's triggers and defaults
	config.ConnConfig.MaxProtocolMessageBodyLen = maxAnswer
	pool, err := pgxpool.NewWithConfig(ctx, config)
	return &postgres{
		pool:          pool,
		searchPath:    config.ConnConfig.RuntimeParams["search_path"],
		hasNoPassword: config.ConnConfig.Password == "",
	}, err
}

// insertStatement has one parameter for each column, with a line for each row.
func (p *postgres) insertStatement(rows []consensus.Row, returned *columns.Set) statement {
	written := columns.Written()
	encoded := encodeByID(rows, written)
	var arguments []any
	var arrays, casts []string
	for i, column := range written.Columns {
		lines := make([]string, len(encoded))
		for row, values := range encoded {
			lines[row] = values[i]
		}
		// A single empty value splits into no lines, for which unnest returns NULL.
		cast := fmt.Sprintf("coalesce(%s, '')::%s", column.Name, column.Type)
		// The rows of a certificate share their signatures, which are a third of a row. They are sent once.
		if column.Name == "sign_data" {
			arguments = append(arguments, joinLines(replaceByNumbers(lines)))
			cast = fmt.Sprintf(`(SELECT string_to_array($%d, E'\n')::jsonb[])[sign_data::int]`, len(arguments))
		}
		arguments = append(arguments, joinLines(lines))
		arrays = append(arrays, fmt.Sprintf(`string_to_array($%d, E'\n')`, len(arguments)))
		casts = append(casts, cast)
	}
	text := fmt.Sprintf(`INSERT INTO prices (%[1]s)
		SELECT %[2]s FROM unnest(%[3]s) AS sent (%[1]s)
		ON CONFLICT DO NOTHING RETURNING %[4]s`,
		written, strings.Join(casts, ", "), strings.Join(arrays, ", "), selectList(p, returned))
	return statement{text: text, arguments: arguments, writes: true}
}

// replaceByNumbers returns the distinct lines, and replaces each line by its number among them, from 1.
func replaceByNumbers(lines []string) (distinct []string) {
	numbers := map[string]string{}
	for i, line := range lines {
		number, known := numbers[line]
		if !known {
			distinct = append(distinct, line)
			number = strconv.Itoa(len(distinct))
			numbers[line] = number
		}
		lines[i] = number
	}
	return distinct
}

// timeAsText avoids a cast to text, which follows DateStyle and TimeZone. to_char would lose infinity and BC.
// Such a time is in no true row, but a Cursor must be able to name it.
func (p *postgres) timeAsText(expression string) string {
	return fmt.Sprintf(`CASE WHEN %[1]s BETWEEN '0001-01-01 00:00+00' AND '9999-12-31 00:00+00'
		THEN to_char(%[1]s AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')
		ELSE to_json(%[1]s) #>> '{}' END`, expression)
}

// joinLines makes one parameter of values that have no line breaks. That is faster than an array, in which
// the many quotes of signatures and proofs would have to be escaped.
func joinLines(values []string) string { return strings.Join(values, "\n") }

// query relies on pgx to cancel the statement on the server when ctx ends. Otherwise the locks of an
// abandoned INSERT would block the next try.
func (p *postgres) query(ctx context.Context, st statement, visit visitor) error {
	if len(st.repeating) > 0 {
		visit = fillRepeats(st.repeating, visit)
	}
	err := p.send(ctx, st, visit)
	switch sqlState(err) {
	case "42P01", "42703": // undefined table, undefined column
		return fmt.Errorf("%w: %w; run: gossip-price migrate", global.ErrSchema, err)
	case "28P01": // invalid password
		if p.hasNoPassword {
			return fmt.Errorf("%w; the URL has no password: this user must be able to read its passfile, "+
				"and a line of that file must fit the first host", err)
		}
	case "25006": // read-only transaction
		p.pool.Reset() // new connections may find the server that writes
		return fmt.Errorf("the database takes no writes: with several hosts in the URL, "+
			"target_session_attrs=read-write finds the one that does: %w", err)
	}
	return err
}

// send runs a statement with the search_path of the URL.
func (p *postgres) send(ctx context.Context, st statement, visit visitor) error {
	if p.searchPath == "" {
		rows, err := p.pool.Query(ctx, st.text, st.arguments...)
		if err != nil {
			return err
		}
		return visitPostgresRows(rows, visit)
	}
	var batch pgx.Batch // one transaction, and one round trip
	batch.Queue(setSearchPath, p.searchPath)
	batch.Queue(st.text, st.arguments...).Query(func(rows pgx.Rows) error {
		return visitPostgresRows(rows, visit)
	})
	return p.pool.SendBatch(ctx, &batch).Close()
}

// setSearchPath lasts until the end of the transaction, so other clients of a pooler don't get it.
const setSearchPath = "SELECT set_config('search_path', $1, true)"

func visitPostgresRows(rows pgx.Rows, visit visitor) error {
	defer rows.Close()
	for rows.Next() {
		if err := visit(rows.RawValues()); err != nil {
			return err
		}
	}
	return rows.Err()
}

func (p *postgres) classify(err error) errorKind {
	state := sqlState(err)
	switch state {
	case "40001": // only where the default isolation is stricter than "read committed"
		return writersConflict
	case "57014", "25P04": // statement_timeout, transaction_timeout
		return serverTimeout
	}
	switch class := state[:2]; class {
	case "22", "23", "54", "P0": // a value, a constraint, a limit such as that of an index entry, a trigger
		return rowRefused
	}
	return otherError
}

// sqlState returns the code of a server's error (PostgreSQL documentation, appendix A), or else that of
// success.
func sqlState(err error) string {
	answer, ok := errors.AsType[*pgconn.PgError](err)
	if ok && len(answer.Code) == 5 {
		return answer.Code
	}
	return "00000"
}

func (p *postgres) Rights(ctx context.Context) (excess, missing []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	db := stdlib.OpenDBFromPool(p.pool)
	defer func() { _ = db.Close() }() // which leaves the pool open
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return nil, nil, fmt.Errorf("read rights of the database user: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // it has only read
	if p.searchPath != "" {
		if _, err := tx.ExecContext(ctx, setSearchPath, p.searchPath); err != nil {
			return nil, nil, fmt.Errorf("set search_path: %w", err)
		}
	}
	return grants.Compare(ctx, tx, "")
}

func (p *postgres) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), postgresCloseTimeout)
	defer cancel()
	err := runDetached(ctx, func() error {
		p.pool.Close()
		return nil
	})
	if err != nil {
		return errors.New("close price store: the server does not answer")
	}
	return nil
}
