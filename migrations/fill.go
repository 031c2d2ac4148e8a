package migrations

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ariga.io/atlas/sql/migrate"
	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
	"github.com/gossip-price/gossip-price/migrations/sqldb"
)

// addFilled applies the changes that add a column with a fill to an existing table, and returns the rest. It keeps the
// order of an insert, so a fill can use a plain column from the same edit, and a generated column can use a fill.
func (m *migration) addFilled(
	ctx context.Context, driver migrate.Driver, changes []schema.Change,
) (others []schema.Change, err error) {
	for _, change := range changes {
		table, exists := change.(*schema.ModifyTable)
		if !exists {
			others = append(others, change)
			continue
		}
		plain, filled, rest := m.splitByFill(table.Changes)
		if len(filled) == 0 {
			others = append(others, change)
			continue
		}
		statements, err := render(ctx, driver, modify(table.T, plain...))
		if err != nil {
			return nil, err
		}
		if err := m.runAll(ctx, append(statements, backfillSQL(filled)...)...); err != nil {
			return nil, err
		}
		others = append(others, modify(table.T, rest...)...)
	}
	return others, nil
}

// splitByFill sorts the changes to a table into the new columns that precede the fills, the new columns with a fill, in
// their order, and everything else.
func (m *migration) splitByFill(changes []schema.Change) (plain []schema.Change, filled []*schemafile.Fill, rest []schema.Change) {
	for _, change := range changes {
		switch add, is := change.(*schema.AddColumn); {
		case !is || schemafile.Generated(add.C) != nil:
			rest = append(rest, change)
		case m.file.FillOf(add.C) != nil:
			filled = append(filled, m.file.FillOf(add.C))
		default:
			plain = append(plain, change)
		}
	}
	slices.SortFunc(filled, func(a, b *schemafile.Fill) int { return schemafile.FillOrder(a.Column.Name, b.Column.Name) })
	return plain, filled, rest
}

// backfillSQL returns the statements that add the columns, and then fill each in a table rewrite. That needs disk space
// for a second copy of the table, but little memory. An UPDATE would take three times as long, double the size of the
// table, and fire the user's triggers. Fills can't share a rewrite, because its expressions all see the row as it was.
func backfillSQL(fills []*schemafile.Fill) []string {
	var adds, rewrites []string
	for _, f := range fills {
		table, column := pgx.Identifier{f.Table.Schema.Name, f.Table.Name}.Sanitize(), pgx.Identifier{f.Column.Name}.Sanitize()
		adds = append(adds, fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s %s", table, column, f.Type))
		rewrites = append(rewrites, fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s TYPE %s USING (%s), ALTER COLUMN %[2]s SET NOT NULL",
			table, column, f.Type, f.Expression))
	}
	return append(adds, rewrites...)
}

// fillTrigger returns the name of a fill's trigger and of its function.
func fillTrigger(f *schemafile.Fill) string { return schemafile.FillPrefix(f.Table) + f.Column.Name }

// fillSQL returns the statements that fill a column in new rows.
func fillSQL(f *schemafile.Fill) (createFunction, createTrigger string) {
	table := pgx.Identifier{f.Table.Schema.Name, f.Table.Name}.Sanitize()
	function := pgx.Identifier{f.Table.Schema.Name, fillTrigger(f)}.Sanitize()
	column := pgx.Identifier{f.Column.Name}.Sanitize()
	// Expressions in schema.hcl refer to columns without the "NEW." prefix, so the function evaluates them in
	// a SELECT over the new row. A column wins over a variable with the same name, such as found.
	createFunction = fmt.Sprintf("CREATE OR REPLACE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS $fill$\n"+
		"#variable_conflict use_column\nBEGIN\n  SELECT (%s) INTO NEW.%s FROM (SELECT NEW.*) AS new_row;\n  RETURN NEW;\nEND $fill$",
		function, f.Expression, column)
	createTrigger = fmt.Sprintf("CREATE TRIGGER %s BEFORE INSERT ON %s FOR EACH ROW WHEN (NEW.%s IS NULL) "+
		"EXECUTE FUNCTION %s()", pgx.Identifier{fillTrigger(f)}.Sanitize(), table, column, function)
	return createFunction, createTrigger
}

// These find the expression and the quoted column in the body of a trigger function that fillInserts created.
var (
	fillExpression = regexp.MustCompile(`(?s)SELECT \((.*)\) INTO NEW\.`)
	fillTarget     = regexp.MustCompile(` INTO NEW\.(".*") FROM \(SELECT NEW\.\*\) AS new_row;`)
)

// fillInserts creates the triggers that fill columns in rows inserted by older nodes. It warns about an existing
// trigger with another expression.
func (m *migration) fillInserts(ctx context.Context, schemaName string) error {
	const query = `SELECT prosrc FROM pg_trigger JOIN pg_proc ON pg_proc.oid = tgfoid
		WHERE tgrelid = $1::regclass AND tgname = $2`
	for _, table := range m.file.Schema.Tables {
		if err := m.dropRenamedFills(ctx, table); err != nil {
			return err
		}
	}
	for _, f := range m.file.Fills {
		if slices.Contains(m.awaitType, f.Column) { // the advice creates the trigger
			continue
		}
		trigger, table := fillTrigger(&f), pgx.Identifier{schemaName, f.Table.Name}.Sanitize()
		createFunction, createTrigger := fillSQL(&f)
		bodies, err := sqldb.Strings(ctx, m.tx, query, table, trigger)
		if err != nil {
			return fmt.Errorf("look up trigger %s: %w", trigger, err)
		}
		if len(bodies) == 0 {
			if err := m.admit(f.Column); err != nil {
				return err
			}
			if err := m.runAll(ctx, createFunction, createTrigger); err != nil {
				return err
			}
			continue
		}
		s := m.speller(schemaName, f.Table.Name)
		stored := fillExpression.FindStringSubmatch(bodies[0])
		if len(stored) > 1 && !s.same(ctx, stored[1], f.Expression) && m.admit(f.Column) == nil {
			m.warnIgnored("the fill of column "+f.Column.Name+" of table "+f.Table.Name, createFunction)
		}
		if s.err != nil {
			return fmt.Errorf("compare trigger %s: %w", trigger, s.err)
		}
	}
	return nil
}

// columnTrigger is an enabled trigger, with the body of its function and a column in its WHEN clause.
type columnTrigger struct{ name, body, column string }

// columnTriggers returns the triggers of a table that have the same name as their function, as those of fills do. It
// returns none if a hardened server hides them.
func (m *migration) columnTriggers(ctx context.Context, table string) (triggers []columnTrigger, err error) {
	const query = `SELECT tgname, prosrc, attname FROM pg_trigger JOIN pg_proc ON pg_proc.oid = tgfoid AND proname = tgname
		JOIN pg_depend ON (classid, objid, refobjid) = (pg_trigger.tableoid, pg_trigger.oid, tgrelid)
		JOIN pg_attribute ON (attrelid, attnum) = (refobjid, refobjsubid)
		WHERE tgrelid = $1::regclass AND tgenabled <> 'D' ORDER BY 1`
	fields := func(t *columnTrigger) []any { return []any{&t.name, &t.body, &t.column} }
	failure, err := m.attempt(ctx, func() (err error) {
		triggers, err = sqldb.Collect(ctx, m.tx, fields, query, table)
		return err
	})
	if failure != nil && !grants.Denied(failure) {
		return nil, failure
	}
	return triggers, err
}

// dropRenamedFills finds the columns that the owner has renamed with SQL. A trigger's WHEN clause follows the column, but
// its function still assigns to the old name, which makes inserts fail. If schema.hcl has a fill under the new name, it
// drops the trigger, so that fillInserts creates it anew. Otherwise it tells the owner what to do.
func (m *migration) dropRenamedFills(ctx context.Context, table *schema.Table) error {
	quoted := pgx.Identifier{table.Schema.Name, table.Name}.Sanitize()
	triggers, err := m.columnTriggers(ctx, quoted)
	if err != nil {
		return fmt.Errorf("look up the triggers of table %s: %w", table.Name, err)
	}
	for _, t := range triggers {
		oldName, isFill := strings.CutPrefix(t.name, schemafile.FillPrefix(table))
		target := fillTarget.FindStringSubmatch(t.body)
		if !isFill || target == nil || target[1] == (pgx.Identifier{t.column}).Sanitize() {
			continue
		}
		column, _ := table.Column(t.column)
		oldColumn, hasOldName := table.Column(oldName)
		switch {
		case m.file.FillOf(column) != nil:
			err = m.run(ctx, "DROP TRIGGER "+pgx.Identifier{t.name}.Sanitize()+" ON "+quoted)
		case hasOldName: // this migration would add the column a second time
			err = fmt.Errorf("%s is named %s in the database; nothing was changed, so rename it in schema.hcl too, "+
				"rebuild, and run migrate again", m.file.Describe(oldColumn), t.column)
		default:
			m.warn("column %s of table %s was renamed to %s, so its trigger %s can make inserts fail; "+
				"give %[3]s its fill in schema.hcl, or drop the trigger and let the column be null", oldName, table.Name, t.column, t.name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
