package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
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

// readSQL selects the entries for the writer's own rows ($3, $4 and $5 have a line for each), and those with
// the ids in $2.
//
// Each pair and round costs one index probe. The window function keeps the planner from turning the subquery
// into a join, which might scan the whole table.
const readSQL = `
	(
		SELECT %[1]s
		FROM unnest(
			string_to_array($3, E'\n'),
			string_to_array($4, E'\n')::timestamptz[],
			string_to_array($5, E'\n')
		) WITH ORDINALITY AS own (own_id, own_round, own_pair, own_place),
		LATERAL (
			SELECT %[2]s, row_number() OVER (ORDER BY id = own_id DESC, created_time, id) AS own_rank
			FROM prices
			WHERE network = $1 AND round_time = own_round AND pair = own_pair
		) AS ranked
		ORDER BY own_rank, own_place
		LIMIT %[3]d
	)
	UNION ALL
	(SELECT %[2]s FROM prices WHERE id = ANY($2::text[]) LIMIT %[4]d)`

func (p *postgres) readStatement(own []consensus.Row, also []string, selected *columns.Set) statement {
	ids := make([]string, len(own))
	rounds := make([]string, len(own))
	pairs := make([]string, len(own))
	for i := range own {
		ids[i] = own[i].ID.String()
		rounds[i] = timeText(own[i].RoundTime.Time)
		pairs[i] = string(own[i].Pair)
	}
	// Times and JSON are slow to format, so they become text before the sort. The server then sends all rows
	// in one burst, instead of waking the node for every few rows.
	asText := make([]string, len(selected.Columns))
	for i, column := range selected.Columns {
		switch column.Type {
		case "timestamptz":
			asText[i] = p.timeAsText(column.Name) + " AS " + column.Name
		case "jsonb":
			asText[i] = column.Name + "::text"
		default:
			asText[i] = column.Name
		}
	}
	return statement{
		text:      fmt.Sprintf(readSQL, selected, strings.Join(asText, ", "), 2*len(own), len(also)),
		arguments: []any{networkOf(own), also, joinLines(ids), joinLines(rounds), joinLines(pairs)},
	}
}

// insertSQL takes one parameter for each column, with a line for each row.
const insertSQL = `
	INSERT INTO prices (%[1]s)
	SELECT %[2]s FROM unnest(%[3]s) AS sent (%[1]s)
	ON CONFLICT DO NOTHING
	RETURNING %[4]s`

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
		arguments = append(arguments, joinLines(lines))
		arrays = append(arrays, fmt.Sprintf(`string_to_array($%d, E'\n')`, i+1))
		// A single empty value splits into no lines, for which unnest returns NULL.
		casts = append(casts, fmt.Sprintf("coalesce(%s, '')::%s", column.Name, column.Type))
	}
	text := fmt.Sprintf(insertSQL,
		written, strings.Join(casts, ", "), strings.Join(arrays, ", "), selectList(p, returned))
	return statement{text: text, arguments: arguments, writes: true}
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
	// The pool's Close takes no context, like a system call on a disk.
	err := disk.Do(ctx, func() error {
		p.pool.Close()
		return nil
	}, nil)
	if err != nil {
		return errors.New("close price store: the server does not answer")
	}
	return nil
}
