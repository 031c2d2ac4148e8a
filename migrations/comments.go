package migrations

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"
)

const (
	// To tell its own comments from an operator's, migrate records their checksums. The record is itself a comment, so
	// it is dumped and restored with the others, and needs no table or privilege of its own.
	recordObject = "CONSTRAINT price_store_one_row ON price_store"
	recordPrefix = "Checksums of the comments in schema.hcl:"

	// commentLockTimeout limits the wait for a VACUUM or an index build. Autovacuum yields after a second.
	commentLockTimeout = 3 * time.Second
)

// comment is the SQL comment of a table, column or index. Its text is empty if there is none.
type comment struct{ kind, relation, column, text string }

func (c comment) object() string {
	name := pgx.Identifier{c.relation}
	if c.column != "" {
		name = append(name, c.column)
	}
	return c.kind + " " + name.Sanitize()
}

func (c comment) checksum() string {
	return fmt.Sprintf(" %08x", crc32.ChecksumIEEE([]byte(c.object()+c.text)))
}

func commentSQL(object, text string) string {
	return "COMMENT ON " + object + " IS " + quoteLiteral(text)
}

// takeComments removes the comments from a schema, so that Atlas doesn't compare them, and returns them.
func takeComments(s *schema.Schema) (comments []comment) {
	take := func(attributes *[]schema.Attr, c comment) {
		if found := attribute[*schema.Comment](*attributes); found != nil {
			c.text = found.Text
		}
		*attributes = schema.RemoveAttr[*schema.Comment](*attributes)
		comments = append(comments, c)
	}
	for _, table := range s.Tables {
		take(&table.Attrs, comment{kind: "TABLE", relation: table.Name})
		for _, column := range table.Columns {
			take(&column.Attrs, comment{kind: "COLUMN", relation: table.Name, column: column.Name})
		}
		for _, i := range table.Indexes {
			take(&i.Attrs, comment{kind: "INDEX", relation: i.Name})
		}
	}
	return comments
}

// setComments applies the comments of schema.hcl, except where an operator has written another. If the missing indexes
// are built after the transaction, it returns the statements for their comments.
func (m *migration) setComments(ctx context.Context, indexesLater bool) (later []string, err error) {
	const readRecord = `SELECT coalesce(min(obj_description(pg_constraint.oid, 'pg_constraint')), ''),
			coalesce(bool_and(pg_has_role(relowner, 'USAGE')), false)
		FROM pg_constraint JOIN pg_class ON pg_class.oid = conrelid
		WHERE conrelid = 'price_store'::regclass AND conname = 'price_store_one_row'`
	const readComment = `SELECT coalesce(col_description(oid, coalesce(attnum, 0)), ''), pg_has_role(relowner, 'USAGE') IS NOT FALSE
		FROM to_regclass(format('%I.%I', current_schema(), $1::text)) relation LEFT JOIN pg_class ON oid = relation
			LEFT JOIN pg_attribute ON attrelid = oid AND attname = $2`
	var record string
	var canRecord bool
	if err := m.tx.QueryRowContext(ctx, readRecord).Scan(&record, &canRecord); err != nil {
		return nil, fmt.Errorf("read comment on %s: %w", recordObject, err)
	}
	hasRecord := strings.HasPrefix(record, recordPrefix)
	newRecord := recordPrefix
	var statements []string
	for _, wanted := range m.comments {
		stored := wanted
		var isOwner bool
		err := m.tx.QueryRowContext(ctx, readComment, wanted.relation, wanted.column).Scan(&stored.text, &isOwner)
		if err != nil {
			return nil, fmt.Errorf("read comment on %s: %w", wanted.object(), err)
		}
		if wanted.text != "" {
			newRecord += wanted.checksum()
		}
		isEdited := hasRecord && wanted.text != "" && !strings.Contains(record, wanted.checksum())
		byOperator := stored.text != "" && !strings.Contains(record, stored.checksum())
		statement := commentSQL(wanted.object(), wanted.text)
		switch {
		case stored == wanted:
		case byOperator || !isOwner:
			if isEdited {
				m.warn("the comment on %s changed in schema.hcl, but migrate left it alone; "+
					"to replace %q, run this as the owner:\n%s;", wanted.object(), stored.text, statement)
			}
		case indexesLater && slices.ContainsFunc(m.indexes, func(i index) bool { return i.name == wanted.relation }):
			later = append(later, statement)
		default:
			statements = append(statements, statement)
		}
	}
	if canRecord && newRecord != record && (hasRecord || record == "") {
		statements = append(statements, commentSQL(recordObject, newRecord))
	}
	return later, m.runComments(ctx, statements)
}

// runComments runs all statements or none. They block neither readers nor writers. Nodes work without comments, so a
// failure is only a warning.
func (m *migration) runComments(ctx context.Context, statements []string) error {
	if len(statements) == 0 {
		return nil
	}
	const setTimeout = "SET LOCAL lock_timeout = %d"
	failure, err := m.attempt(ctx, func() error {
		unrecorded := migration{tx: m.tx, dry: m.dry}
		return unrecorded.runAll(ctx, fmt.Sprintf(setTimeout, commentLockTimeout.Milliseconds()),
			strings.Join(statements, "; "), fmt.Sprintf(setTimeout, lockTimeout.Milliseconds()))
	})
	if failure != nil {
		m.warn("the comments were not applied: %s; nodes work without them, so run migrate again later", failure.Message)
	} else {
		m.ran = append(m.ran, statements...)
	}
	return err
}
