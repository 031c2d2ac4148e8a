package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ariga.io/atlas/sql/migrate"
	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations/grants"
)

const ownerHint = "GP_DATABASEURL must connect as the owner of the tables"

// readSchema parses a schema in the format of schema.hcl.
func readSchema(text []byte) (*schema.Schema, []fill, error) {
	var wanted schema.Schema
	if err := postgres.EvalHCLBytes(text, &wanted, nil); err != nil {
		return nil, nil, fmt.Errorf("read schema.hcl: %w", err)
	}
	fills, err := readFills(text, &wanted)
	if err != nil {
		return nil, nil, fmt.Errorf("read schema.hcl: %w", err)
	}
	return &wanted, fills, nil
}

// migrateSchema adds the objects of the wanted schema that are missing from the database.
func (m *migration) migrateSchema(ctx context.Context, wanted *schema.Schema, fills []fill) error {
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
	wanted.Name = name.String
	if m.indexes, err = m.missingIndexes(ctx, driver, wanted); err != nil {
		return err
	}
	changes, err := additions(ctx, driver, wanted)
	if err != nil {
		return err
	}
	m.addsColumns = slices.ContainsFunc(changes, addsColumn)
	changes, err = m.addFilled(ctx, changes, fills)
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
			return err
		}
	}
	if err := m.fillInserts(ctx, name.String, fills); err != nil {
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

// additions returns the changes that bring the database to the wanted schema. It fails if any of them is not
// additive.
func additions(ctx context.Context, driver migrate.Driver, wanted *schema.Schema) ([]schema.Change, error) {
	options := &schema.InspectOptions{Mode: schema.InspectTables}
	for _, table := range wanted.Tables {
		table.Schema = wanted
		options.Tables = append(options.Tables, table.Name)
	}
	current, err := driver.InspectSchema(ctx, wanted.Name, options)
	if err != nil {
		return nil, fmt.Errorf("inspect schema %s: %w", wanted.Name, err)
	}
	prices, exists := current.Table("prices")
	if exists {
		if _, exists := prices.Column("proof"); !exists {
			return nil, fmt.Errorf("%w: table prices belongs to another application (it has no proof column); "+
				"give gossip-price its own database, or rename that table: ALTER TABLE prices RENAME TO other_prices",
				ErrDestructive)
		}
		desired, _ := wanted.Table("prices")
		keepPartitions(prices, desired)
		keepExpressions(prices, desired)
		keepDecimals(prices, desired)
	}
	changes, err := driver.SchemaDiff(current, wanted)
	if err != nil {
		return nil, fmt.Errorf("compare schemas: %w", err)
	}
	added, rejected := splitChanges(changes)
	if len(rejected) > 0 {
		statements, err := render(ctx, driver, rejected)
		rejection := fmt.Errorf("%w: the database differs from the expected schema, and migrate does not drop or "+
			"alter existing objects; check that this is the latest gossip-price, and then, if this SQL is safe "+
			"for your data, run it yourself and retry:\n%s",
			ErrDestructive, strings.Join(statements, ";\n"))
		return nil, errors.Join(rejection, err)
	}
	return added, nil
}

// keepPartitions preserves the table's partitioning and its primary key, as long as that contains id. Postgres and
// TimescaleDB both require the key to include the partitioning column.
func keepPartitions(current, wanted *schema.Table) {
	if current.PrimaryKey == nil {
		return
	}
	keepKey := slices.ContainsFunc(current.PrimaryKey.Parts, func(part *schema.IndexPart) bool {
		return part.C != nil && part.C.Name == "id"
	})
	for _, attribute := range current.Attrs {
		if _, is := attribute.(*postgres.Partition); is {
			wanted.Attrs = append(wanted.Attrs, attribute)
			keepKey = true
		}
	}
	if keepKey {
		wanted.PrimaryKey = current.PrimaryKey
	}
}

// keepExpressions excludes the expressions of generated columns from the diff, because Postgres normalizes
// them and they would never match schema.hcl.
func keepExpressions(current, wanted *schema.Table) {
	for _, column := range wanted.Columns {
		stored, exists := current.Column(column.Name)
		if exists && generated(stored) != nil && generated(column) != nil {
			*generated(column) = *generated(stored)
		}
	}
}

// generated returns the expression of a generated column, or nil.
func generated(column *schema.Column) *schema.GeneratedExpr {
	for _, attribute := range column.Attrs {
		if expression, is := attribute.(*schema.GeneratedExpr); is {
			return expression
		}
	}
	return nil
}

// splitChanges separates additive changes from those that must be rejected. Objects that exist only in the
// database belong to the user, so changes that would drop them appear in neither list.
func splitChanges(changes []schema.Change) (additions, rejected []schema.Change) {
	for _, change := range changes {
		switch change := change.(type) {
		case *schema.AddTable, *schema.AddColumn, *schema.AddIndex, *schema.AddCheck:
			additions = append(additions, change)
		case *schema.ModifyTable:
			add, reject := splitChanges(change.Changes)
			if len(add) > 0 {
				additions = append(additions, &schema.ModifyTable{T: change.T, Changes: add})
			}
			if len(reject) > 0 {
				rejected = append(rejected, &schema.ModifyTable{T: change.T, Changes: reject})
			}
		case *schema.DropColumn, *schema.DropIndex, *schema.DropForeignKey, *schema.DropCheck:
		case *schema.DropAttr, *schema.ModifyAttr: // SQL comments; schema.hcl sets none
		case *schema.ModifyColumn:
			if change.Change != schema.ChangeComment {
				rejected = append(rejected, change)
			}
		case *schema.ModifyIndex:
			if change.Change != schema.ChangeComment {
				rejected = append(rejected, change)
			}
		default:
			rejected = append(rejected, change)
		}
	}
	return additions, rejected
}

// render converts changes to SQL statements.
func render(ctx context.Context, driver migrate.Driver, changes []schema.Change) ([]string, error) {
	if len(changes) == 0 {
		return nil, nil
	}
	plan, err := driver.PlanChanges(ctx, "gossip-price", changes)
	if err != nil {
		return nil, fmt.Errorf("generate SQL: %w", err)
	}
	statements := make([]string, len(plan.Changes))
	for i, change := range plan.Changes {
		statements[i] = change.Cmd
	}
	return statements, nil
}
