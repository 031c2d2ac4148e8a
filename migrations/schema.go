package migrations

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"ariga.io/atlas/sql/migrate"
	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

const ownerHint = "GP_DATABASEURL must connect as the owner of the tables"

// readSchema parses a schema in the format of schema.hcl.
func readSchema(text []byte) (*schemafile.File, error) {
	file, err := schemafile.Read(text)
	if err != nil {
		return nil, err
	}
	for _, table := range file.Schema.Tables {
		applyImplicitRules(table)
	}
	return file, nil
}

// migrateSchema adds the objects of schema.hcl that are missing from the database.
func (m *migration) migrateSchema(ctx context.Context) error {
	wanted := m.file.Schema
	driver, err := postgres.Open(m.tx)
	if err != nil {
		return err
	}
	var name, user sql.NullString
	var notOwner bool // the prices table exists and belongs to another role
	const query = `SELECT current_schema(), current_user, EXISTS (SELECT FROM pg_tables
		WHERE schemaname = current_schema() AND tablename = 'prices' AND NOT pg_has_role(tableowner, 'USAGE'))`
	if err := m.tx.QueryRowContext(ctx, query).Scan(&name, &user, &notOwner); err != nil {
		return fmt.Errorf("find schema: %w", err)
	}
	if !name.Valid {
		return fmt.Errorf("find schema: search_path contains no schema that user %q can access; "+
			"create the schema, or grant USAGE on it", user.String)
	}
	if wanted.Name != "public" && wanted.Name != name.String {
		m.warn("%s has no effect, and the tables are in schema %s; choose their schema with search_path=NAME in every "+
			"database URL", m.file.Describe(wanted), name.String)
	}
	wanted.Name = name.String
	m.comments = takeComments(wanted)
	if m.indexes, err = m.missingIndexes(ctx, driver); err != nil {
		return err
	}
	changes, err := m.additions(ctx, driver, wanted)
	if err != nil {
		return err
	}
	m.addsColumns = slices.ContainsFunc(changes, addsColumn)
	changes, err = m.addFilled(ctx, driver, changes)
	if err != nil {
		return err
	}
	statements, err := render(ctx, driver, changes)
	if err != nil {
		return err
	}
	for _, statement := range statements {
		run := m.run
		if strings.HasPrefix(statement, "CREATE TABLE") { // blocks nobody, and the next steps need the table
			run = m.execute
		}
		err := run(ctx, statement)
		if grants.Denied(err) && notOwner {
			return fmt.Errorf("%w; %s", err, ownerHint)
		}
		if grants.Denied(err) {
			return fmt.Errorf("%w; have an administrator run: GRANT CREATE ON SCHEMA %s TO %s",
				err, pgx.Identifier{name.String}.Sanitize(), pgx.Identifier{user.String}.Sanitize())
		}
		if err != nil {
			return m.explainViolation(err)
		}
	}
	if err := m.fillInserts(ctx, name.String); err != nil {
		return err
	}
	return m.ensureStoreID(ctx)
}

// addsColumn reports whether a change adds a column to an existing table.
func addsColumn(change schema.Change) bool {
	if table, is := change.(*schema.ModifyTable); is {
		return slices.ContainsFunc(table.Changes, addsColumn)
	}
	_, is := change.(*schema.AddColumn)
	return is
}

// ensureStoreID assigns the database a random ID if it has none.
func (m *migration) ensureStoreID(ctx context.Context) error {
	const statement = "INSERT INTO price_store (id) VALUES (gen_random_uuid()::text) ON CONFLICT DO NOTHING"
	result, err := m.tx.ExecContext(ctx, statement)
	if grants.Denied(err) {
		err = fmt.Errorf("%w; %s", err, ownerHint)
	}
	if err != nil {
		return fmt.Errorf("run %q: %w", statement, err)
	}
	rows, err := result.RowsAffected()
	if err != nil {
		return fmt.Errorf("run %q: %w", statement, err)
	}
	if rows > 0 {
		m.ran = append(m.ran, statement)
	}
	return nil
}

// render converts changes to SQL statements.
func render(ctx context.Context, driver migrate.Driver, changes []schema.Change) ([]string, error) {
	if len(changes) == 0 {
		return nil, nil
	}
	names := map[*schema.Index]string{}
	collectIndexNames(changes, names)
	for i, name := range names {
		i.Name = strings.ReplaceAll(name, `"`, `""`) // Atlas quotes a name without escaping it
	}
	plan, err := driver.PlanChanges(ctx, "gossip-price", changes)
	for i, name := range names {
		i.Name = name
	}
	if err != nil {
		return nil, fmt.Errorf("generate SQL: %w", err)
	}
	statements := make([]string, len(plan.Changes))
	for i, change := range plan.Changes {
		statements[i] = change.Cmd
	}
	return statements, nil
}

// collectIndexNames records the name of each index that the changes create or drop.
func collectIndexNames(changes []schema.Change, names map[*schema.Index]string) {
	for _, change := range changes {
		switch change := change.(type) {
		case *schema.AddTable:
			for _, i := range change.T.Indexes {
				names[i] = i.Name
			}
		case *schema.ModifyTable:
			collectIndexNames(change.Changes, names)
		case *schema.AddIndex:
			names[change.I] = change.I.Name
		case *schema.DropIndex:
			names[change.I] = change.I.Name
		}
	}
}
