package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/migrations/columns"
	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/migrations/pgurl"

	"github.com/gossip-price/gossip-price/migrations/sqldb"
)

const (
	// maxRowBytes limits the size of a result row. The prices_length constraint allows only a quarter of this,
	// but the table's owner can drop that constraint.
	maxRowBytes = 64 << 10
	// postgresCloseTimeout limits how long Close waits for an unresponsive server.
	postgresCloseTimeout = time.Second
)

// postgres implements database for Postgres. Values are sent and received as text, which avoids prepared
// statements. No statement relies on startup parameters, because a connection pooler may drop them.
type postgres struct {
	pool          *pgxpool.Pool
	searchPath    string       // from the URL; if empty, the session default applies
	hasNoPassword bool         // neither the URL nor a passfile supplied a password at startup
	partitioned   atomic.Value // the hour and the months for which addPartitions has nothing to do
	keepsJIT      atomic.Bool  // the user may not call set_config
}

func openPostgres(ctx context.Context, databaseURL string) (database, error) {
	config, err := pgurl.Parse(databaseURL)
	if err != nil {
		return nil, err
	}
	config.MaxConns = min(config.MaxConns, maxConns)
	config.ConnConfig.RuntimeParams["timezone"] = "UTC" // for the owner's triggers and defaults
	config.ConnConfig.MaxProtocolMessageBodyLen = maxRowBytes
	pool, err := pgxpool.NewWithConfig(ctx, config)
	return &postgres{
		pool:          pool,
		searchPath:    config.ConnConfig.RuntimeParams["search_path"],
		hasNoPassword: config.ConnConfig.Password == "",
	}, err
}

// readSQL selects the rows that match the writer's own rows, plus the rows with the IDs in $2. $3, $4 and $5
// contain one line per own row, and $6 and $7 are their first and last round.
//
// Each pair and round costs one index probe. The window function keeps the planner from turning the subquery
// into a join, which might scan the whole table. The two constant conditions let it skip partitions.
//
// The owner can add columns of any name. So wherever prices is in scope, a name from outside it must be qualified.
const readSQL = `
	(
		SELECT %[1]s
		FROM unnest(
			string_to_array($3, E'\n'),
			string_to_array($4, E'\n')::timestamptz[],
			string_to_array($5, E'\n')
		) WITH ORDINALITY AS own (own_id, own_round, own_pair, own_place),
		LATERAL (
			SELECT %[2]s, row_number() OVER (ORDER BY id = own.own_id DESC, created_time, id) AS own_rank
			FROM prices
			WHERE network = $1 AND round_time = own.own_round AND pair = own.own_pair AND round_time BETWEEN $6 AND $7
		) AS ranked
		ORDER BY own_rank, own_place
		LIMIT %[3]d
	)
	UNION ALL
	(SELECT %[2]s FROM prices WHERE id = ANY($2::text[]) AND %[4]d > 0 LIMIT %[4]d)`

func (p *postgres) readStatement(own []consensus.Row, also []string, selected *columns.Set) statement {
	ids := make([]string, len(own))
	rounds := make([]string, len(own))
	pairs := make([]string, len(own))
	for i := range own {
		ids[i] = own[i].ID.String()
		rounds[i] = timeText(own[i].RoundTime.Time)
		pairs[i] = string(own[i].Pair)
	}
	first, last := timeText(endOfTime), timeText(endOfTime)
	if len(own) > 0 {
		first, last = slices.Min(rounds), slices.Max(rounds)
	}
	// Timestamps and JSON are slow to format, so convert them to text before the sort. The server then sends
	// all rows in one burst instead of waking the node every few rows.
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
		arguments: []any{networkOf(own), also, joinLines(ids), joinLines(rounds), joinLines(pairs), first, last},
	}
}

// insertSQL has one parameter per column, each with one line per row. The rows of a certificate share their
// sign_data, which is half of a row's size, so its lines are indexes into the last parameter, a JSON array.
const insertSQL = `
	INSERT INTO prices (%[1]s)
	SELECT %[2]s FROM unnest(%[3]s) AS sent (%[1]s)
	ON CONFLICT DO NOTHING
	RETURNING %[4]s`

func (p *postgres) insertStatement(rows []consensus.Row, returned *columns.Set) statement {
	written := columns.Written()
	encoded := encodeByID(rows, written)
	arguments := make([]any, len(written.Columns)+1)
	var arrays, casts []string
	for i, column := range written.Columns {
		lines := make([]string, len(encoded))
		for row, values := range encoded {
			lines[row] = values[i]
		}
		// A single empty value splits into no lines, for which unnest returns NULL.
		cast := fmt.Sprintf("coalesce(%s, '')::%s", column.Name, column.Type)
		if column.Name == "sign_data" {
			lines, arguments[len(arguments)-1] = indexDistinct(lines)
			cast = fmt.Sprintf("$%d::jsonb -> sign_data::integer", len(arguments))
		}
		arguments[i] = joinLines(lines)
		arrays = append(arrays, fmt.Sprintf(`string_to_array($%d, E'\n')`, i+1))
		casts = append(casts, cast)
	}
	text := fmt.Sprintf(insertSQL,
		written, strings.Join(casts, ", "), strings.Join(arrays, ", "), selectList(p, returned))
	return statement{text: text, arguments: arguments, writes: true}
}

// indexDistinct returns a JSON array of the distinct JSON values, and each value's index in that array.
func indexDistinct(values []string) (indexes []string, array string) {
	var distinct []string
	indexOf := map[string]string{}
	for _, value := range values {
		if indexOf[value] == "" {
			indexOf[value] = strconv.Itoa(len(distinct))
			distinct = append(distinct, value)
		}
		indexes = append(indexes, indexOf[value])
	}
	return indexes, "[" + strings.Join(distinct, ",") + "]"
}

// addPartitionsSQL calls the function that 'migrate --partition' creates. Another role's function with that name
// must not run with the writer's privileges.
const addPartitionsSQL = `DO $$ BEGIN
	IF EXISTS (SELECT FROM pg_proc JOIN pg_class ON (pronamespace, proowner) = (relnamespace, relowner)
		WHERE proname = 'prices_add_partitions' AND pg_class.oid = to_regclass('prices'))
	THEN PERFORM prices_add_partitions('{%s}'::timestamptz[]); END IF;
END $$`

// addPartitions makes sure that a partitioned table has partitions for these rows and for the next two months. For
// a node, that is one statement an hour. After a temporary failure, the rows must wait, because only migrate can move
// them out of the default partition. A permanent failure, or two timeouts in a row, must not keep them from being
// stored, so they go to the default partition.
func (p *postgres) addPartitions(ctx context.Context, rows []consensus.Row) error {
	months := make([]string, len(rows))
	for i := range rows {
		months[i] = rows[i].RoundTime.UTC().Format("2006-01") + "-01T00:00Z"
	}
	slices.Sort(months)
	list := strings.Join(slices.Compact(months), ",")
	key := time.Now().UTC().Format("2006-01-02T15") + list
	if len(rows) == 0 || p.partitioned.Load() == key {
		return nil
	}
	for range 2 {
		attempt, cancel := context.WithTimeout(ctx, callTimeout/4)
		err := p.send(attempt, statement{text: fmt.Sprintf(addPartitionsSQL, list)}, nil)
		timedOut := attempt.Err() != nil || p.classify(err) == serverTimeout
		cancel()
		switch state := sqldb.State(err); {
		case err == nil:
			p.partitioned.Store(key)
		case state == sqldb.LockNotAvailable:
			return fmt.Errorf("add a partition: %w; another session, such as pg_dump, is using the table; try again later", err)
		case timedOut && ctx.Err() == nil:
			continue
		case slices.Contains([]string{"00", "08", "40", "57", "XX"}, state[:2]): // connection, conflict, shutdown
			return err
		}
		return nil
	}
	p.partitioned.Store(key) // a large default partition makes every attempt time out, with the table locked
	return nil
}

// timeAsText avoids a cast to text, whose output depends on DateStyle and TimeZone. It falls back to to_json
// for infinite and BC timestamps, which to_char would lose. No valid row has such a timestamp, but a Cursor
// must be able to point at one.
func (p *postgres) timeAsText(expression string) string {
	return fmt.Sprintf(`CASE WHEN %[1]s BETWEEN '0001-01-01 00:00+00' AND '9999-12-31 00:00+00'
		THEN to_char(%[1]s AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')
		ELSE to_json(%[1]s) #>> '{}' END`, expression)
}

// joinLines packs single-line values into one parameter. That is faster than an array, which would require
// escaping the many quotes in signatures and proofs.
func joinLines(values []string) string { return strings.Join(values, "\n") }

// query relies on pgx to cancel the statement on the server when ctx is canceled. Otherwise the locks of an
// abandoned INSERT would block the retry.
func (p *postgres) query(ctx context.Context, st statement, visit visitor) error {
	err := p.send(ctx, st, visit)
	switch sqldb.State(err) {
	case "42P01", "42703": // undefined table, undefined column
		return fmt.Errorf("%w: %w; run: gossip-price migrate", global.ErrSchema, err)
	case "28P01": // invalid password
		if p.hasNoPassword {
			return fmt.Errorf("%w; no password was found at startup: add one to the URL, or check that the "+
				"passfile is readable and has an entry for the first host", err)
		}
	case "42501": // insufficient privilege, including a missing row-level security policy
		if st.writes {
			return fmt.Errorf("%w; %s", err, p.adviseOnDenial(ctx, err))
		}
	case "25006": // read-only transaction
		p.pool.Reset() // new connections may reach the primary
		return fmt.Errorf("the database is read-only (if the URL lists several hosts, add "+
			"target_session_attrs=read-write to select the primary): %w", err)
	}
	return err
}

// send runs a statement with the search_path from the URL, and without JIT compilation. Estimated costs grow with
// the number of partitions, until the server spends seconds compiling a statement that runs in milliseconds.
//
// A hardened database may deny set_config, and then keeps its own JIT setting. SET LOCAL is no substitute: outside an
// explicit transaction, it makes the server log a warning for every statement.
func (p *postgres) send(ctx context.Context, st statement, visit visitor) error {
	if p.keepsJIT.Load() {
		return p.sendAfter(ctx, new(pgx.Batch), st, visit)
	}
	var batch pgx.Batch
	var jit string // stays empty if the call fails
	batch.Queue("SELECT set_config('jit', 'off', true)").QueryRow(func(row pgx.Row) error { return row.Scan(&jit) })
	err := p.sendAfter(ctx, &batch, st, visit)
	if jit == "" && sqldb.State(err) == "42501" { // insufficient privilege, before the statement ran
		err = p.sendAfter(ctx, new(pgx.Batch), st, visit)
		p.keepsJIT.Store(err == nil) // a denied connection has the same code
	}
	return err
}

// sendAfter runs a batch and then a statement, in one transaction and one round trip.
func (p *postgres) sendAfter(ctx context.Context, batch *pgx.Batch, st statement, visit visitor) error {
	if p.searchPath != "" {
		batch.Queue(sqldb.SetSearchPath, p.searchPath)
	}
	batch.Queue(st.text, st.arguments...).Query(func(rows pgx.Rows) error {
		for rows.Next() {
			visit(rows.RawValues())
		}
		return rows.Err()
	})
	return p.pool.SendBatch(ctx, batch).Close()
}

func (p *postgres) classify(err error) errorKind {
	state := sqldb.State(err)
	switch state {
	case "40001": // only where the default isolation is stricter than "read committed"
		return writersConflict
	case "57014", "25P04": // statement_timeout, transaction_timeout
		return serverTimeout
	}
	switch class := state[:2]; class {
	case "22", "23", "54", "P0": // bad data, constraint violation, limit (such as index entry size), trigger error
		return rowRejected
	}
	return otherError
}

func (p *postgres) Rights(ctx context.Context) (excess, missing []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	db := stdlib.OpenDBFromPool(p.pool)
	defer func() { _ = db.Close() }() // leaves the pool open
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return nil, nil, fmt.Errorf("read privileges of the database user: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // the transaction only reads
	if p.searchPath != "" {
		if _, err := tx.ExecContext(ctx, sqldb.SetSearchPath, p.searchPath); err != nil {
			return nil, nil, fmt.Errorf("set search_path: %w", err)
		}
	}
	return grants.Compare(ctx, tx, "")
}

func (p *postgres) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), postgresCloseTimeout)
	defer cancel()
	// Pool.Close takes no context, so bound the wait the same way as for a disk operation.
	err := disk.Do(ctx, func() error {
		p.pool.Close()
		return nil
	}, nil)
	if err != nil {
		return errors.New("close database: timed out waiting for the server")
	}
	return nil
}
