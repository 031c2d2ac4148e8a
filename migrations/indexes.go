package migrations

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
)

// ErrIndexUnfinished means that a migration was applied, except for an index that only makes reads faster.
var ErrIndexUnfinished = errors.New("the other changes were applied, and nodes work without this index")

// missingIndexes returns the indexes that an existing prices table doesn't have, including those that an
// interrupted build left invalid. It removes them from the wanted schema, so that they are built after the commit.
func (m *migration) missingIndexes(ctx context.Context) (missing []*schema.Index) {
	const query = "SELECT to_regclass($1) IS NOT NULL AND NOT " + indexExists
	var kept []*schema.Index
	for _, i := range m.file.Prices.Indexes {
		isMissing := m.is(ctx, "look up index "+i.Name, query, m.qualifiedPrices(), i.Name)
		if !isMissing || i.Unique { // a constraint belongs in the transaction
			kept = append(kept, i)
			continue
		}
		m.fail(m.admit(i))
		m.createIndexSQL(ctx, i, m.file.Prices) // so that an index that Atlas rejects fails before the commit
		missing = append(missing, i)
	}
	m.file.Prices.Indexes = kept
	return missing
}

// addIndex builds an index: a small one in a transaction, and a large one concurrently. If that is impossible, it only
// warns, because it would block inserts.
func (m *migration) addIndex(ctx context.Context, i *schema.Index) (added bool, err error) {
	var builds []string // to run outside a transaction
	var adopt string    // to run afterward, on a partitioned table
	err = m.step(ctx, func(ctx context.Context) {
		work, create := m.remainingWork(ctx, i), m.createIndexSQL(ctx, i, m.file.Prices)
		switch {
		case work.isDone:
			added = true
		case !work.isLarge:
			m.run(ctx, append(prefixAll("DROP INDEX ", work.invalid), create)...)
			added = true
		case m.dry && m.partitions:
			m.ran = append(m.ran, fmt.Sprintf("-- index %q can be planned once the partitions exist", i.Name))
		case m.isHypertable(ctx):
			m.skipIndex(i, "TimescaleDB can't build it without blocking inserts",
				"run this SQL, which blocks inserts into one chunk at a time",
				append(prefixAll("DROP INDEX ", work.invalid), m.perChunkSQL(ctx, i)))
		default:
			if obstacle := m.keepSession(ctx); obstacle != "" {
				m.skipIndex(i, "migrate can't build it without blocking inserts "+obstacle,
					"run each of these statements outside a transaction", m.concurrentSQL(ctx, i, work))
				return
			}
			builds = m.concurrentSQL(ctx, i, work)
			if work.isPartitioned {
				adopt = create
			}
		}
	})
	if err != nil || builds == nil {
		return added && err == nil, err
	}
	if err = m.runConcurrently(ctx, builds); err == nil && adopt != "" {
		err = m.step(ctx, func(ctx context.Context) { m.run(ctx, adopt) })
	}
	return err == nil, err
}

func (m *migration) skipIndex(i *schema.Index, reason, remedy string, statements []string) {
	m.ran = append(m.ran, fmt.Sprintf("-- index %q is skipped", i.Name))
	m.warn("index %s is skipped, because the table is large and %s. Nodes work without the index. "+
		"To add it, %s, and then run migrate again:\n%s;", i.Name, reason, remedy, strings.Join(statements, ";\n"))
}

// createIndexSQL has Atlas write the statement that creates an index on a table. The table's name is qualified if it has a
// schema, because the user may run our SQL with another search_path.
func (m *migration) createIndexSQL(ctx context.Context, i *schema.Index, table *schema.Table, extra ...schema.Clause) string {
	statements := m.sqlFor(ctx, modify(table, &schema.AddIndex{I: i, Extra: extra}))
	if m.err != nil {
		return ""
	}
	return statements[0] // any other sets the comment
}

// concurrentSQL returns the statements that build the missing parts of an index without blocking inserts.
func (m *migration) concurrentSQL(ctx context.Context, i *schema.Index, work indexWork) []string {
	if work.isPartitioned {
		i = unnamed(i)
	}
	statements := prefixAll("DROP INDEX CONCURRENTLY ", work.invalid)
	for _, leaf := range work.unindexed {
		table := schema.NewTable(leaf.name).SetSchema(schema.New(leaf.schema))
		statements = append(statements, m.createIndexSQL(ctx, i, table, &postgres.Concurrently{}))
	}
	return statements
}

// perChunkSQL creates an index on a hypertable, with one transaction for each chunk. Atlas doesn't know that option, so it
// writes only the part before the options.
func (m *migration) perChunkSQL(ctx context.Context, i *schema.Index) string {
	start := *i
	start.Attrs = nil
	options, where := "timescaledb.transaction_per_chunk", ""
	for _, attribute := range i.Attrs {
		switch a := attribute.(type) {
		case *postgres.IndexStorageParams: // schema.hcl can set only this one
			options += fmt.Sprintf(", pages_per_range = %d", a.PagesPerRange)
		case *postgres.IndexPredicate:
			where = " WHERE " + a.P
		default:
			start.Attrs = append(start.Attrs, a)
		}
	}
	return fmt.Sprintf("%s WITH (%s)%s", m.createIndexSQL(ctx, &start, m.file.Prices), options, where)
}

// unnamed returns a copy of an index for which Postgres chooses the name.
func unnamed(i *schema.Index) *schema.Index {
	return &schema.Index{Attrs: i.Attrs, Parts: i.Parts}
}

func prefixAll(command string, names []string) (statements []string) {
	for _, name := range names {
		statements = append(statements, command+name)
	}
	return statements
}
