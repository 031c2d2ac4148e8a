package migrations

import (
	"context"
	"fmt"

	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// comment is the SQL comment of a table, column or index.
type comment struct{ kind, relation, column, text string }

func (c comment) object() string {
	name := pgx.Identifier{c.relation}
	if c.column != "" {
		name = append(name, c.column)
	}
	return c.kind + " " + name.Sanitize()
}

func commentSQL(object, text string) string {
	return "COMMENT ON " + object + " IS " + schemafile.QuoteLiteral(text)
}

// takeComments removes the comments from a schema, so that Atlas doesn't compare them, and returns them.
func takeComments(s *schema.Schema) (comments []comment) {
	take := func(attributes *[]schema.Attr, c comment) {
		if found := schemafile.Attribute[*schema.Comment](*attributes); found != nil && found.Text != "" {
			c.text = found.Text
			comments = append(comments, c)
		}
		*attributes = schema.RemoveAttr[*schema.Comment](*attributes)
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

// addComments adds the missing comments. It never replaces one, because an operator may have written it.
func (m *migration) addComments(ctx context.Context) error {
	const readComment = `SELECT coalesce(col_description(oid, coalesce(attnum, 0)), ''), pg_has_role(relowner, 'USAGE') IS NOT FALSE
		FROM to_regclass(format('%I.%I', current_schema(), $1::text)) relation LEFT JOIN pg_class ON oid = relation
			LEFT JOIN pg_attribute ON attrelid = oid AND attname = $2`
	var statements []string
	for _, wanted := range m.comments {
		var stored string
		var isOwner bool
		err := m.tx.QueryRowContext(ctx, readComment, wanted.relation, wanted.column).Scan(&stored, &isOwner)
		if err != nil {
			return fmt.Errorf("read comment on %s: %w", wanted.object(), err)
		}
		statement := commentSQL(wanted.object(), wanted.text)
		switch {
		case stored == wanted.text:
		case stored != "":
			m.warn("the comment on %s differs from schema.hcl, and migrate kept %q; to replace it, run:\n%s;",
				wanted.object(), stored, statement)
		case !isOwner: // another role may check an up-to-date database
		default:
			statements = append(statements, statement)
		}
	}
	return m.runAll(ctx, statements...)
}
