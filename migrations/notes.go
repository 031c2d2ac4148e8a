package migrations

import (
	"context"
	"fmt"
	"reflect"
	"strings"

	"ariga.io/atlas/sql/migrate"
	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"
)

// noteDumps reports that the migration partitions the table, or enables row-level security on a partition.
func (m *migration) noteDumps() {
	m.note("check your backups. On a partitioned table, pg_dump -t prices dumps no rows. Dump the whole " +
		"database, as the owner or as a member of pg_read_all_data. With row-level security, that member needs " +
		"BYPASSRLS, or a policy and --enable-row-security.")
}

// noteNewRole reports a new role whose name may be a connection pooler's ROLE.PROJECT login. If the owner connects
// directly, migrate can't tell the suffix from the role name.
func (m *migration) noteNewRole(name string) {
	if strings.Contains(name, ".") {
		m.note("the new role name contains a dot; if your pooler uses ROLE.PROJECT logins, " +
			"run migrate with only ROLE in GP_NODEDATABASEURL, or with both URLs pointing at the pooler")
	}
}

func (m *migration) note(text string) {
	if m.onNote != nil {
		m.onNote(text)
	}
}

// warnIgnored reports an object that differs from schema.hcl, and the statements that resolve that.
func (m *migration) warnIgnored(object string, fix ...string) {
	m.warn("%s differs from schema.hcl, and migrate left it alone; if this SQL is safe for your data, "+
		"run it and then migrate again:\n%s;", object, strings.Join(fix, ";\n"))
}

func (m *migration) warn(format string, arguments ...any) {
	m.note(fmt.Sprintf(format, arguments...))
}

// advise returns the SQL for changes that the owner must make. It adds what Postgres needs beyond Atlas's statements.
func (m *migration) advise(ctx context.Context, driver migrate.Driver, changes []schema.Change) ([]string, error) {
	var first []string
	for _, change := range changes {
		table, is := change.(*schema.ModifyTable)
		if !is {
			continue
		}
		for _, part := range table.Changes {
			if column, is := part.(*schema.ModifyColumn); is {
				first = append(first, m.prepareColumn(table.T, column)...)
			}
		}
	}
	statements, err := render(ctx, driver, changes)
	return append(first, statements...), err
}

// prepareColumn completes the change of a column, and returns the statements that must precede it.
func (m *migration) prepareColumn(t *schema.Table, c *schema.ModifyColumn) (first []string) {
	table, column := pgx.Identifier{t.Schema.Name, t.Name}.Sanitize(), pgx.Identifier{c.To.Name}.Sanitize()
	if f := m.file.FillOf(c.To); f != nil && c.From.Type.Null {
		first = append(first, fmt.Sprintf("UPDATE %s new SET %s = (%s) WHERE %[2]s IS NULL", table, column, f.Expression))
	}
	// Any type converts to text by itself, and a cast to varchar(n) would cut long values silently.
	_, isText := c.To.Type.Type.(*schema.StringType)
	kind, err := postgres.FormatType(c.To.Type.Type)
	if err != nil || isText || !c.Change.Is(schema.ChangeType) || reflect.TypeOf(c.From.Type.Type) == reflect.TypeOf(c.To.Type.Type) {
		return first
	}
	c.Extra = append(c.Extra, &postgres.ConvertUsing{X: column + "::" + kind})
	if c.From.Default != nil { // USING doesn't apply to the default
		c.Change |= schema.ChangeDefault
		first = append(first, fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s DROP DEFAULT", table, column))
	}
	return first
}
