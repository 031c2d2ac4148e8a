package migrations

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations/grants"
)

// fill defines how to compute a column for rows that were inserted without it.
type fill struct {
	table, column string
	kind          string // the column's SQL type
	expression    string // SQL over the row's other columns
}

var fillAttribute = regexp.MustCompile(`(?m)^(\s*)fill(\s*=)`)

// readFills parses the "fill" attributes of the schema's columns. It rejects a new column that would make
// inserts from older nodes fail.
func readFills(text []byte, wanted *schema.Schema) ([]fill, error) {
	// Atlas ignores unknown attributes, so parse the schema again with "fill" renamed to "default".
	var asDefaults schema.Schema
	err := postgres.EvalHCLBytes(fillAttribute.ReplaceAll(text, []byte("${1}default$2")), &asDefaults, nil)
	if err != nil {
		return nil, err
	}
	var fills []fill
	for _, table := range wanted.Tables {
		second, _ := asDefaults.Table(table.Name)
		for _, column := range table.Columns {
			read, _ := second.Column(column.Name)
			switch {
			case column.Default == nil && read.Default != nil:
				f, err := newFill(table, column, read.Default)
				if err != nil {
					return nil, fmt.Errorf("column %s: %w", column.Name, err)
				}
				fills = append(fills, f)
			case table.Name == "prices" && !allNodesCanInsert(column):
				return nil, fmt.Errorf("column %s would break inserts from older nodes, which omit it; "+
					"give it fill = sql(\"..\"), a default, or null = true", column.Name)
			}
		}
	}
	return fills, nil
}

func newFill(table *schema.Table, column *schema.Column, value schema.Expr) (fill, error) {
	expression, is := value.(*schema.RawExpr)
	if !is {
		return fill{}, errors.New("fill must have the form sql(\"..\")")
	}
	if column.Type.Null {
		return fill{}, errors.New("a column with fill must have null = false")
	}
	kind, err := postgres.FormatType(column.Type.Type)
	return fill{table.Name, column.Name, kind, expression.X}, err
}

// allNodesCanInsert reports whether nodes of every version can insert rows into a table with this column.
func allNodesCanInsert(column *schema.Column) bool {
	if column.Type.Null || column.Default != nil {
		return true
	}
	if slices.Contains(strings.Split(grants.Written, ", "), column.Name) {
		return true
	}
	identity := slices.ContainsFunc(column.Attrs, func(attribute schema.Attr) bool {
		_, is := attribute.(*postgres.Identity)
		return is
	})
	return identity || generated(column) != nil
}

// addFilled applies the changes that add a column with a fill to an existing table, and returns the rest.
func (m *migration) addFilled(
	ctx context.Context, changes []schema.Change, fills []fill,
) (others []schema.Change, err error) {
	for _, change := range changes {
		table, exists := change.(*schema.ModifyTable)
		if !exists {
			others = append(others, change)
			continue
		}
		var added []fill
		var rest []schema.Change
		for _, part := range table.Changes {
			f := fillOf(table.T, part, fills)
			if f != nil {
				added = append(added, *f)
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

// fillOf returns the fill of the column that change adds, or nil.
func fillOf(table *schema.Table, change schema.Change, fills []fill) *fill {
	added, is := change.(*schema.AddColumn)
	if !is {
		return nil
	}
	for _, f := range fills {
		if f.table == table.Name && f.column == added.C.Name {
			return &f
		}
	}
	return nil
}

// fillTable adds columns to a table and backfills them in a single table rewrite. That needs disk space for a
// second copy of the table, but little memory. An UPDATE would take three times as long, double the size of
// the table, and fire the user's triggers.
func (m *migration) fillTable(ctx context.Context, table *schema.Table, added []fill) error {
	if len(added) == 0 {
		return nil
	}
	name := pgx.Identifier{table.Schema.Name, table.Name}.Sanitize()
	var columns, values []string
	for _, f := range added {
		column := pgx.Identifier{f.column}.Sanitize()
		columns = append(columns, fmt.Sprintf("ADD COLUMN %s %s", column, f.kind))
		values = append(values, fmt.Sprintf("ALTER COLUMN %s TYPE %s USING (%s), ALTER COLUMN %[1]s SET NOT NULL",
			column, f.kind, f.expression))
	}
	return m.runAll(ctx,
		"ALTER TABLE "+name+" "+strings.Join(columns, ", "), "ALTER TABLE "+name+" "+strings.Join(values, ", "))
}

// fillExpression finds the expression in the body of a trigger function that fillInserts created.
var fillExpression = regexp.MustCompile(`(?s)SELECT \((.*)\) INTO NEW\.`)

// fillInserts creates the triggers that fill columns in rows inserted by older nodes. It warns about an existing
// trigger with another expression.
func (m *migration) fillInserts(ctx context.Context, schemaName string, fills []fill) error {
	const query = `SELECT prosrc FROM pg_trigger JOIN pg_proc ON pg_proc.oid = tgfoid
		WHERE tgrelid = $1::regclass AND tgname = $2`
	for _, f := range fills {
		trigger := f.table + "_fill_" + f.column
		table := pgx.Identifier{schemaName, f.table}.Sanitize()
		function := pgx.Identifier{schemaName, trigger}.Sanitize()
		column := pgx.Identifier{f.column}.Sanitize()
		// Expressions in schema.hcl refer to columns without the "NEW." prefix, so the function evaluates them in
		// a SELECT over the new row.
		createFunction := fmt.Sprintf("CREATE OR REPLACE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS $fill$\n"+
			"BEGIN\n  SELECT (%s) INTO NEW.%s FROM (SELECT NEW.*) AS new_row;\n  RETURN NEW;\nEND $fill$",
			function, f.expression, column)
		createTrigger := fmt.Sprintf("CREATE TRIGGER %s BEFORE INSERT ON %s FOR EACH ROW WHEN (NEW.%s IS NULL) "+
			"EXECUTE FUNCTION %s()", pgx.Identifier{trigger}.Sanitize(), table, column, function)
		bodies, err := m.queryStrings(ctx, query, table, trigger)
		if err != nil {
			return fmt.Errorf("look up trigger %s: %w", trigger, err)
		}
		if len(bodies) == 0 {
			if err := m.runAll(ctx, createFunction, createTrigger); err != nil {
				return err
			}
			continue
		}
		s := m.speller(schemaName, f.table)
		if stored := fillExpression.FindStringSubmatch(bodies[0]); len(stored) > 1 && !s.same(ctx, stored[1], f.expression) {
			m.warnIgnored("the fill of column "+f.column+" of table "+f.table, createFunction)
		}
		if s.err != nil {
			return fmt.Errorf("compare trigger %s: %w", trigger, s.err)
		}
	}
	return nil
}
