package store

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/migrations/pgurl"
)

const (
	// maxConns bounds a node's connections: one writes, the others read.
	maxConns = 4
	// callTimeout bounds a statement, with connecting and a network that hangs.
	callTimeout = 20 * time.Second
	// maxConflicts bounds how often a statement is repeated because another writer was faster.
	maxConflicts = 10
	// maxAnswer bounds a row in bytes. The table's check "prices_length" has a quarter of it, but an owner can drop it.
	maxAnswer = 64 << 10
)

// postgres is a Postgres database. All values are sent and read as text: that needs no prepared statements.
type postgres struct{ pool *pgxpool.Pool }

func openPostgres(ctx context.Context, databaseURL string) (database, error) {
	config, err := pgurl.Parse(databaseURL)
	if err != nil {
		return nil, err
	}
	config.MaxConns = min(config.MaxConns, maxConns)
	config.ConnConfig.RuntimeParams["timezone"] = "UTC" // for parseTime
	config.ConnConfig.MaxProtocolMessageBodyLen = maxAnswer
	pool, err := pgxpool.NewWithConfig(ctx, config)
	return &postgres{pool}, err
}

// readStatement looks up each pair in its own round. LATERAL makes that one probe of an index for each,
// whatever the planner believes about the table.
func (p *postgres) readStatement(own []consensus.Row, also []string) statement {
	ids := make([]string, len(own))
	rounds := make([]string, len(own))
	pairs := make([]string, len(own))
	for i := range own {
		ids[i] = own[i].ID.String()
		rounds[i] = timeText(own[i].RoundTime.Time)
		pairs[i] = string(own[i].Pair)
	}
	text := fmt.Sprintf(`(SELECT %[1]s
		FROM unnest($2::text[], $3::timestamptz[], $4::text[]) AS own (own_id, own_round, own_pair),
		LATERAL (
			SELECT %[1]s, row_number() OVER (ORDER BY id = own_id DESC, created_time, id) AS rank_in_place
			FROM prices WHERE network = $1 AND round_time = own_round AND pair = own_pair
		) AS found
		ORDER BY rank_in_place LIMIT %[2]d)
		UNION ALL
		(SELECT %[1]s FROM prices WHERE id = ANY($5::text[]) LIMIT %[3]d)`,
		rowColumns, 2*len(own), len(also))
	return statement{text, []any{networkOf(own), ids, rounds, pairs, also}}
}

func (p *postgres) query(
	ctx context.Context, take func([][]byte) error, statement string, arguments ...any,
) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	rows, err := p.pool.Query(ctx, statement, arguments...)
	if err != nil {
		return p.explain(err)
	}
	defer rows.Close()
	for rows.Next() {
		if err := take(rows.RawValues()); err != nil {
			return err
		}
	}
	return p.explain(rows.Err())
}

func (p *postgres) insert(ctx context.Context, take func([][]byte) error, rows [][]string) error {
	names := strings.Split(written, ", ")
	arrays, arguments := make([]string, len(names)), make([]any, len(names))
	for column := range names {
		values := make([]string, len(rows))
		for i, row := range rows {
			values[i] = row[column]
		}
		// One text with a value per line needs no quotes, of which signatures are full.
		arrays[column] = "string_to_array($" + strconv.Itoa(column+1) + ", E'\\n')"
		arguments[column] = strings.Join(values, "\n")
	}
	statement := `INSERT INTO prices (` + written + `) SELECT id, network, pair, price::numeric, first_signer,
			sign_data::jsonb, proof::jsonb, lowest::numeric, highest::numeric, observers::int, round_time::timestamptz,
			observed_time::timestamptz, lastsigned_time::timestamptz
		FROM unnest(` + strings.Join(arrays, ", ") + `) AS r (` + written + `)
		ON CONFLICT DO NOTHING RETURNING id, created_time`
	err := p.query(ctx, take, statement, arguments...)
	// With "serializable" as default isolation, rows that another writer adds at the same time are an error.
	for try := 0; code(err) == "40001" && try < maxConflicts; try++ {
		err = p.query(ctx, take, statement, arguments...)
	}
	return err
}

// code returns the SQLSTATE of an error (PostgreSQL documentation, appendix A).
func code(err error) string {
	var answer *pgconn.PgError
	if errors.As(err, &answer) && len(answer.Code) == 5 {
		return answer.Code
	}
	return "00000"
}

func (p *postgres) refused(err error) bool {
	switch code(err)[:2] {
	case "22", "23", "54", "P0": // a value, a constraint, a limit such as that of an index entry, a trigger
		return true
	}
	return false
}

// explain says what helps.
func (p *postgres) explain(err error) error {
	switch code(err) {
	case "42P01", "42703": // undefined table, undefined column
		return fmt.Errorf("%w: %w; run: gossip-price migrate", global.ErrSchema, err)
	case "25006":
		p.pool.Reset() // new connections may find the server that writes
		return fmt.Errorf("the database takes no writes: with several hosts in the URL, target_session_attrs=read-write "+
			"finds the one that does: %w", err)
	}
	return err
}

func (p *postgres) Rights(ctx context.Context) (excess, missing []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	db := stdlib.OpenDBFromPool(p.pool)
	defer func() { _ = db.Close() }() // which leaves the pool open
	return grants.Compare(ctx, db, "")
}

// Close leaves a server that does not answer after a second.
func (p *postgres) Close() error {
	closed := make(chan struct{})
	go func() { p.pool.Close(); close(closed) }()
	select {
	case <-closed:
		return nil
	case <-time.After(time.Second):
		return errors.New("close price store: the server does not answer")
	}
}
