package migrations

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/migrations/internal/partitions"
)

// gap is a range of round_time, within one month, that no partition covers.
type gap struct {
	low, high string // timestamps as Postgres prints them, which need no escaping
	partition string // the quoted name that its partition will get
	hasRows   bool   // the default partition holds rows of this range
	isPast    bool
}

// fillGaps adds the partitions that are missing for stored rows and for the next two months, and moves the rows out
// of the default partition. Rows move between detached tables, so that no trigger on prices fires
// and no foreign key cascades.
func (m *migration) fillGaps(ctx context.Context, t *pricesTable) {
	var months, moves []string
	for _, g := range m.findGaps(ctx, t) {
		if g.hasRows || !g.isPast {
			months = append(months, `"`+g.low+`"`)
		}
		if g.hasRows {
			moves = append(moves, g.moveRows(t)...)
		}
	}
	if len(months) == 0 {
		return
	}
	add := "SELECT prices_add_partitions('{" + strings.Join(months, ",") + "}'::timestamptz[])"
	if len(moves) == 0 {
		m.run(ctx, add)
		return
	}
	statements := m.unpublished(ctx,
		"ALTER TABLE prices DETACH PARTITION "+t.defaultPartition,
		add,
		strings.Join(moves, ";\n"),
		"ALTER TABLE prices ATTACH PARTITION "+t.defaultPartition+" DEFAULT")
	m.run(ctx, statements...)
	if pgErr, is := errors.AsType[*pgconn.PgError](m.err); is && pgErr.Code == "23503" { // foreign_key_violation
		m.err = fmt.Errorf("move rows out of %s: %s Drop that table's foreign key to prices, repeat the command, "+
			"then add the key again: %w", t.defaultPartition, pgErr.Detail, pgErr)
	}
}

// findGaps returns the table's gaps, oldest first.
func (m *migration) findGaps(ctx context.Context, t *pricesTable) []gap {
	query := `SELECT gaps.low::text, gaps.high::text, gaps.child,
			EXISTS (SELECT FROM ` + t.defaultPartition + ` stray WHERE stray.round_time >= gaps.low AND stray.round_time < gaps.high),
			gaps.high <= now()
		FROM (` + partitions.Gaps("'prices'::regclass") + `) gaps
		ORDER BY gaps.low`
	fields := func(g *gap) []any { return []any{&g.low, &g.high, &g.partition, &g.hasRows, &g.isPast} }
	return collect(ctx, m, "find months without a partition", fields, query)
}

// moveRows returns the statements that move the gap's rows from the default partition to the gap's new partition.
func (g gap) moveRows(t *pricesTable) []string {
	deleteRows := fmt.Sprintf("DELETE FROM %s WHERE round_time >= '%s' AND round_time < '%s' RETURNING *",
		t.defaultPartition, g.low, g.high)
	insertRows := fmt.Sprintf("INSERT INTO %s (%s) SELECT %s FROM moved", g.partition, t.columns, t.columns)
	return []string{
		"ALTER TABLE prices DETACH PARTITION " + g.partition,
		"WITH moved AS (" + deleteRows + ")\n" + insertRows,
		fmt.Sprintf("ALTER TABLE prices ATTACH PARTITION %s FOR VALUES FROM ('%s') TO ('%s')", g.partition, g.low, g.high),
	}
}
