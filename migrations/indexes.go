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

// addIndex builds an index, unless that would block inserts into a large table.
func (m *migration) addIndex(ctx context.Context, i *schema.Index) (added bool, err error) {
	var plan indexPlan
	if err := m.step(ctx, func(ctx context.Context) { plan = m.startIndex(ctx, i) }); err != nil || plan.isSkipped {
		return false, err
	}
	if len(plan.concurrently) > 0 {
		err = m.runConcurrently(ctx, plan.concurrently)
	}
	if err == nil && plan.adopt != "" {
		err = m.step(ctx, func(ctx context.Context) { m.run(ctx, plan.adopt) })
	}
	return err == nil, err
}

// indexPlan is what remains after startIndex. The zero plan means that the index is finished.
type indexPlan struct {
	isSkipped    bool
	concurrently []string // statements to run outside a transaction
	adopt        string   // the statement that then joins the partitions' indexes
}

// startIndex builds a small index in the current transaction, and plans a large one.
func (m *migration) startIndex(ctx context.Context, i *schema.Index) indexPlan {
	work, create := m.remainingWork(ctx, i), m.createIndexSQL(ctx, i, m.file.Prices)
	drops := prefixAll("DROP INDEX ", work.invalid)
	switch {
	case work.isDone:
		return indexPlan{}
	case !work.isLarge:
		m.run(ctx, append(drops, create)...)
		return indexPlan{}
	case m.dry && m.partitions:
		m.ran = append(m.ran, fmt.Sprintf("-- index %q can be planned once the partitions exist", i.Name))
		return indexPlan{isSkipped: true}
	case m.isHypertable(ctx):
		return m.skipIndex(i, "TimescaleDB can't build it without blocking inserts",
			"run this SQL, which blocks inserts into one chunk at a time", append(drops, m.perChunkSQL(ctx, i)))
	}
	plan := indexPlan{concurrently: m.concurrentSQL(ctx, i, work)}
	if obstacle := m.keepSession(ctx); obstacle != "" {
		return m.skipIndex(i, "migrate can't build it without blocking inserts "+obstacle,
			"run each of these statements outside a transaction", plan.concurrently)
	}
	if work.isPartitioned {
		plan.adopt = create
	}
	return plan
}

func (m *migration) skipIndex(i *schema.Index, reason, remedy string, statements []string) indexPlan {
	m.ran = append(m.ran, fmt.Sprintf("-- index %q is skipped", i.Name))
	m.warn("index %s is skipped, because the table is large and %s. Nodes work without the index. "+
		"To add it, %s, and then run migrate again:\n%s;", i.Name, reason, remedy, strings.Join(statements, ";\n"))
	return indexPlan{isSkipped: true}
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
