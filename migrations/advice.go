package migrations

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
)

// advise returns the SQL for changes that the owner must make. If Postgres needs more than Atlas's statements, the SQL
// is a transaction, because a failure halfway could stop all inserts.
func (m *migration) advise(ctx context.Context, changes []schema.Change) ([]string, error) {
	var before, after []string
	for _, change := range changes {
		table, is := change.(*schema.ModifyTable)
		if !is {
			continue
		}
		for _, part := range table.Changes {
			if column, is := part.(*schema.ModifyColumn); is {
				first, last := m.convertColumn(table.T, column)
				before, after = append(before, first...), append(after, last...)
			}
		}
	}
	statements, err := render(ctx, m.driver, changes)
	if len(before) > 0 {
		statements = slices.Concat([]string{"BEGIN"}, before, statements, after, []string{"COMMIT"})
	}
	return statements, err
}

// convertColumn adds a USING clause to c if the stored values need one. It returns the statements that remove and
// restore what would block the change.
func (m *migration) convertColumn(t *schema.Table, c *schema.ModifyColumn) (before, after []string) {
	table, column := qualified(t), quote(c.To.Name)
	value := column
	// Any type converts to text by itself, and a cast to varchar(n) would cut long values silently.
	_, isText := c.To.Type.Type.(*schema.StringType)
	isOtherKind := c.Change.Is(schema.ChangeType) && reflect.TypeOf(c.From.Type.Type) != reflect.TypeOf(c.To.Type.Type)
	if kind, err := postgres.FormatType(c.To.Type.Type); err == nil && isOtherKind && !isText {
		value += "::" + kind
		if c.From.Default != nil { // USING doesn't apply to the default
			c.Change |= schema.ChangeDefault
			before = append(before, fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s DROP DEFAULT", table, column))
		}
	}
	f := m.file.FillOf(c.To)
	if f != nil && c.Change.Is(schema.ChangeType) {
		m.awaitType = append(m.awaitType, c.To)
	}
	if f != nil && c.From.Type.Null {
		kind := f.Type
		if isText {
			kind = "text"
		}
		c.Change |= schema.ChangeType
		value = fmt.Sprintf("coalesce(%s::%s, (%s)::%[2]s)", column, kind, f.Expression)
	}
	if f != nil && c.Change.Is(schema.ChangeType) {
		createFunction, createTrigger := fillSQL(f)
		before = append(before, fmt.Sprintf("DROP TRIGGER IF EXISTS %s ON %s", quote(fillTrigger(f)), table))
		after = []string{createFunction, createTrigger}
	}
	if value != column {
		c.Extra = append(c.Extra, &postgres.ConvertUsing{X: value})
	}
	return before, after
}
