package migrations

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
	"github.com/gossip-price/gossip-price/migrations/internal/sqlrows"
)

// addFilled applies the changes that add a column with a fill to an existing table, and returns the rest.
func (m *migration) addFilled(ctx context.Context, changes []schema.Change) (others []schema.Change, err error) {
	for _, change := range changes {
		table, exists := change.(*schema.ModifyTable)
		if !exists {
			others = append(others, change)
			continue
		}
		var added []schemafile.Fill
		var rest []schema.Change
		for _, part := range table.Changes {
			if add, is := part.(*schema.AddColumn); is && m.file.FillOf(add.C) != nil {
				added = append(added, *m.file.FillOf(add.C))
			} else {
				rest = append(rest, part)
			}
		}
		if err := m.fillTable(ctx, table.T, added); err != nil {
			return nil, err
		}
		if len(rest) > 0 {
			others = append(others, &schema.ModifyTable{T: table.T, Changes: rest})
		}
	}
	return others, nil
}

// fillTable adds columns to a table and backfills them in a single table rewrite. That needs disk space for a
// second copy of the table, but little memory. An UPDATE would take three times as long, double the size of
// the table, and fire the user's triggers.
func (m *migration) fillTable(ctx context.Context, table *schema.Table, added []schemafile.Fill) error {
	if len(added) == 0 {
		return nil
	}
	name := pgx.Identifier{table.Schema.Name, table.Name}.Sanitize()
	var columns, values []string
	for _, f := range added {
		column := pgx.Identifier{f.Column.Name}.Sanitize()
		columns = append(columns, fmt.Sprintf("ADD COLUMN %s %s", column, f.Type))
		values = append(values, fmt.Sprintf("ALTER COLUMN %s TYPE %s USING (%s), ALTER COLUMN %[1]s SET NOT NULL",
			column, f.Type, f.Expression))
	}
	return m.runAll(ctx,
		"ALTER TABLE "+name+" "+strings.Join(columns, ", "), "ALTER TABLE "+name+" "+strings.Join(values, ", "))
}

// fillTrigger returns the name of a fill's trigger and of its function.
func fillTrigger(f *schemafile.Fill) string { return f.Table.Name + "_fill_" + f.Column.Name }

// fillSQL returns the statements that fill a column in new rows.
func fillSQL(f *schemafile.Fill) (createFunction, createTrigger string) {
	table := pgx.Identifier{f.Table.Schema.Name, f.Table.Name}.Sanitize()
	function := pgx.Identifier{f.Table.Schema.Name, fillTrigger(f)}.Sanitize()
	column := pgx.Identifier{f.Column.Name}.Sanitize()
	// Expressions in schema.hcl refer to columns without the "NEW." prefix, so the function evaluates them in
	// a SELECT over the new row.
	createFunction = fmt.Sprintf("CREATE OR REPLACE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS $fill$\n"+
		"BEGIN\n  SELECT (%s) INTO NEW.%s FROM (SELECT NEW.*) AS new_row;\n  RETURN NEW;\nEND $fill$",
		function, f.Expression, column)
	createTrigger = fmt.Sprintf("CREATE TRIGGER %s BEFORE INSERT ON %s FOR EACH ROW WHEN (NEW.%s IS NULL) "+
		"EXECUTE FUNCTION %s()", pgx.Identifier{fillTrigger(f)}.Sanitize(), table, column, function)
	return createFunction, createTrigger
}

// fillExpression finds the expression in the body of a trigger function that fillInserts created.
var fillExpression = regexp.MustCompile(`(?s)SELECT \((.*)\) INTO NEW\.`)

// fillInserts creates the triggers that fill columns in rows inserted by older nodes. It warns about an existing
// trigger with another expression.
func (m *migration) fillInserts(ctx context.Context, schemaName string) error {
	const query = `SELECT prosrc FROM pg_trigger JOIN pg_proc ON pg_proc.oid = tgfoid
		WHERE tgrelid = $1::regclass AND tgname = $2`
	for _, f := range m.file.Fills {
		if slices.Contains(m.awaitType, f.Column) { // the advice creates the trigger
			continue
		}
		trigger, table := fillTrigger(&f), pgx.Identifier{schemaName, f.Table.Name}.Sanitize()
		createFunction, createTrigger := fillSQL(&f)
		bodies, err := sqlrows.Strings(ctx, m.tx, query, table, trigger)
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
