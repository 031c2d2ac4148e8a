package migrations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"

	"github.com/gossip-price/gossip-price/migrations/columns"
	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// additions returns the changes that add what the database is missing. Any other difference is a warning, unless it
// endangers the nodes' rows.
func (m *migration) additions(ctx context.Context, wanted *schema.Schema) []schema.Change {
	var added, rejected []schema.Change
	for _, change := range m.differences(ctx, wanted) {
		switch change := change.(type) {
		case *schema.AddTable:
			added = append(added, change)
		case *schema.ModifyTable:
			add, ignore, reject := splitChanges(change)
			added, rejected = append(added, modify(change.T, add...)...), append(rejected, modify(change.T, reject...)...)
			for _, ignored := range ignore {
				m.warnAboutChange(ctx, change.T, ignored)
			}
		case *schema.ModifySchema: // its comment
			if c := schemafile.Attribute[*schema.Comment](wanted.Attrs); c != nil {
				m.warnIgnored("the schema's comment", commentSQL("SCHEMA "+quote(wanted.Name), c.Text))
			}
		default:
			rejected = append(rejected, change)
		}
	}
	m.fail(m.admit(subjects(slices.Concat(added, rejected)...)...))
	if len(rejected) > 0 {
		statements, err := m.advise(ctx, rejected)
		rejection := fmt.Errorf("%w: the database differs from the expected schema, and migrate does not drop or "+
			"alter existing objects; check that this is the latest gossip-price, and then, if this SQL is safe "+
			"for your data, run it yourself and retry:\n%s;",
			ErrDestructive, strings.Join(statements, ";\n"))
		m.fail(errors.Join(rejection, err))
	}
	return added
}

// differences returns the changes that would bring the database to the wanted schema.
func (m *migration) differences(ctx context.Context, wanted *schema.Schema) (changes []schema.Change) {
	if m.err != nil {
		return nil
	}
	options := &schema.InspectOptions{Mode: schema.InspectTables}
	for _, table := range wanted.Tables {
		table.Schema = wanted
		options.Tables = append(options.Tables, table.Name)
	}
	current, err := m.driver.InspectSchema(ctx, wanted.Name, options)
	if err != nil {
		m.failf("inspect schema %s: %w", wanted.Name, err)
		return nil
	}
	takeComments(current)
	for _, desired := range wanted.Tables {
		stored, exists := current.Table(desired.Name)
		if !exists {
			continue
		}
		if stored.Name == "prices" {
			if _, exists := stored.Column("proof"); !exists {
				m.failf("%w: table prices belongs to another application (it has no proof column); "+
					"give gossip-price its own database, or rename that table: ALTER TABLE prices RENAME TO other_prices",
					ErrDestructive)
				return nil
			}
			m.keepPrimaryKey(ctx, stored, desired)
			m.keepDecimals(stored, desired)
		}
		m.speller(desired).respell(ctx, stored, desired)
		m.keepUnalterable(stored, desired)
	}
	// The driver's own differ would evaluate defaults to compare them, including nextval and random.
	m.do("compare schemas", func() error {
		changes, err = postgres.DefaultDiff.SchemaDiff(current, wanted, schema.DiffNormalized())
		return err
	})
	return changes
}

// keepPrimaryKey preserves the primary key of prices, as long as it contains id or the table is partitioned. Postgres
// and TimescaleDB both require the key to include the partitioning column.
func (m *migration) keepPrimaryKey(ctx context.Context, stored, wanted *schema.Table) {
	from, to := keyColumns(stored), keyColumns(wanted)
	if len(from) == 0 || !slices.Contains(from, "id") && schemafile.Attribute[*postgres.Partition](stored.Attrs) == nil {
		return
	}
	if len(to) > 0 && !slices.Equal(to, []string{"id"}) && !slices.Equal(to, from) {
		m.warnAboutChange(ctx, wanted, &schema.ModifyPrimaryKey{From: stored.PrimaryKey, To: wanted.PrimaryKey})
	}
	wanted.PrimaryKey = stored.PrimaryKey
}

// keyColumns returns the names of the columns in a table's primary key.
func keyColumns(table *schema.Table) (names []string) {
	if table.PrimaryKey == nil {
		return nil
	}
	for _, part := range table.PrimaryKey.Parts {
		if part.C != nil {
			names = append(names, part.C.Name)
		}
	}
	return names
}

// keepUnalterable warns about a changed partition key or generation expression, and hides it from Atlas, which would
// fail because it has no SQL for that.
func (m *migration) keepUnalterable(stored, wanted *schema.Table) {
	if key := schemafile.Attribute[*postgres.Partition](wanted.Attrs); key != nil && key != schemafile.Attribute[*postgres.Partition](stored.Attrs) {
		remedy := "give the table a new name, and copy its rows"
		if wanted.Name == "prices" {
			remedy = "remove the block, and run migrate --partition"
		}
		m.warn("the partition block of table %s in schema.hcl is ignored, because the table exists; %s", wanted.Name, remedy)
	}
	stored.Attrs = schema.RemoveAttr[*postgres.Partition](stored.Attrs)
	wanted.Attrs = schema.RemoveAttr[*postgres.Partition](wanted.Attrs)
	for _, to := range wanted.Columns {
		from, exists := stored.Column(to.Name)
		if !exists || schemafile.Generated(to) == nil {
			continue
		}
		old := schemafile.Generated(from)
		if old != nil && old.Expr == schemafile.Generated(to).Expr {
			continue
		}
		switch {
		case m.harmful(to): // warnAboutFile reports it
		case old == nil: // dropping it would lose its values
			m.warn("column %s of table %s can't become a generated column; give it a new name in schema.hcl", to.Name, wanted.Name)
		default:
			m.warnIgnored("column "+to.Name+" of table "+wanted.Name,
				"ALTER TABLE "+qualified(wanted)+" DROP COLUMN "+quote(to.Name))
		}
		to.Attrs, to.Default = from.Attrs, from.Default
	}
}

// splitChanges sorts the changes to a table into those that migrate applies, those that it only warns about, and those
// that make it fail. Objects that exist only in the database belong to the user, so changes that would drop them appear
// in no list.
func splitChanges(table *schema.ModifyTable) (added, ignored, rejected []schema.Change) {
	for _, change := range table.Changes {
		switch change.(type) {
		case *schema.AddColumn, *schema.AddIndex, *schema.AddCheck:
			added = append(added, change)
		case *schema.DropColumn, *schema.DropIndex, *schema.DropForeignKey, *schema.DropCheck:
		default:
			if endangersRows(table.T.Name, change) {
				rejected = append(rejected, change)
			} else {
				ignored = append(ignored, change)
			}
		}
	}
	return added, ignored, rejected
}

// endangersRows reports whether, without a change, the nodes' rows could be rejected, altered, duplicated or unreadable.
// Nothing else is worth a failure, because Compose starts no node after one.
func endangersRows(table string, change schema.Change) bool {
	used, usesTable := map[string][]string{"prices": columns.All().Names(), "price_store": {"single", "id"}}[table]
	if !usesTable {
		return false
	}
	switch change := change.(type) {
	case *schema.AddPrimaryKey, *schema.ModifyPrimaryKey:
		return true
	case *schema.ModifyIndex:
		return change.From.Unique && !change.To.Unique
	case *schema.ModifyColumn:
		isUsed := slices.Contains(used, change.To.Name)
		return isUsed && change.Change != schema.ChangeDefault ||
			!schemafile.AllNodesCanInsert(change.From) && schemafile.AllNodesCanInsert(change.To)
	}
	return false
}

// warnAboutChange reports a change to a table that migrate doesn't apply.
func (m *migration) warnAboutChange(ctx context.Context, table *schema.Table, change schema.Change) {
	if m.admit(subjects(change)...) != nil { // warnAboutFile reports it
		return
	}
	object, fix := "the primary key", change
	switch change := change.(type) {
	case *schema.ModifyColumn:
		object = "column " + change.To.Name
	case *schema.ModifyCheck:
		object = "check " + change.To.Name
	case *schema.AddForeignKey:
		object = "foreign key " + change.F.Symbol
	case *schema.ModifyForeignKey:
		object = "foreign key " + change.To.Symbol
	case *schema.ModifyIndex: // migrate can build the new one without blocking inserts
		object, fix = "index "+change.To.Name, &schema.DropIndex{I: change.From}
	}
	object += " of table " + table.Name
	statements, err := m.advise(ctx, modify(table, fix))
	if err != nil {
		m.warn("%s differs from schema.hcl, and migrate left it alone; change it with ALTER TABLE", object)
		return
	}
	m.warnIgnored(object, statements...)
}

// modify wraps the changes to a table, if there are any.
func modify(table *schema.Table, changes ...schema.Change) []schema.Change {
	if len(changes) == 0 {
		return nil
	}
	return []schema.Change{&schema.ModifyTable{T: table, Changes: changes}}
}

// checkRepeatable plans the next migration before this one commits, and fails if that would be rejected or add anything
// again. The indexes that are still to be built are looked up by name, so they can cause neither.
func (m *migration) checkRepeatable(ctx context.Context, text []byte) {
	if m.dry || len(m.ran) == 0 {
		return
	}
	m.do("nothing was changed, because the next migration would fail; correct schema.hcl", func() error {
		next := migration{tx: m.tx, dry: true}
		next.file, next.err = readSchema(text)
		next.migrateSchema(ctx)
		if len(next.ran) > 0 {
			next.failf("it would repeat %s", strings.Join(next.ran, "; "))
		}
		return next.err
	})
}
