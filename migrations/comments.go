package migrations

import (
	"context"
	"slices"

	"ariga.io/atlas/sql/schema"

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// shippedComments are the comments of an unedited schema.hcl. The binary has no other way to recognize an edit.
var shippedComments = []string{
	"One row per pair and round: a price with its signatures, which anyone can verify offline",
	"EIP-712 digest of the signed columns",
	"Name of the network that signed the price",
	"Base and quote asset, such as ETH-USD",
	"Median of the observed prices, in the quote asset",
	"Address of the member who proposed the price",
	"Signers and their signatures of the Merkle root",
	"Merkle proof from id to the signed root",
	"Lowest observed price (not covered by the proof)",
	"Highest observed price (not covered by the proof)",
	"Number of observations (not covered by the proof)",
	"Start of the round",
	"Median time of the observations",
	"Time of the last signature (not covered by the proof)",
	"Time when the row was inserted (not covered by the proof)",
	"A single row with a random ID, which nodes compare to detect that they share this database",
	"Always true, which limits the table to one row",
	"Random ID of this database",
}

// comment is the SQL comment of a table, column or index.
type comment struct{ kind, relation, column, text string }

func (c comment) object() string {
	if c.column != "" {
		return c.kind + " " + quote(c.relation, c.column)
	}
	return c.kind + " " + quote(c.relation)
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

// addComments adds the missing comments. It never replaces one, because the owner may have written it. That is worth a
// warning only if it makes migrate ignore an edit of schema.hcl.
func (m *migration) addComments(ctx context.Context) {
	const readComment = `SELECT coalesce(col_description(oid, coalesce(attnum, 0)), ''), pg_has_role(relowner, 'USAGE') IS NOT FALSE
		FROM to_regclass(format('%I.%I', current_schema(), $1::text)) relation LEFT JOIN pg_class ON oid = relation
			LEFT JOIN pg_attribute ON attrelid = oid AND attname = $2`
	var statements []string
	for _, wanted := range m.comments {
		var stored string
		var isOwner bool
		m.scan(ctx, "read comment on "+wanted.object(), []any{&stored, &isOwner},
			readComment, wanted.relation, wanted.column)
		statement := commentSQL(wanted.object(), wanted.text)
		switch {
		case stored == wanted.text, stored != "" && slices.Contains(shippedComments, wanted.text):
		case stored != "":
			m.warn("the comment on %s differs from schema.hcl, and migrate kept %q; to replace it, run:\n%s;",
				wanted.object(), stored, statement)
		case !isOwner: // another role may check an up-to-date database
		default:
			statements = append(statements, statement)
		}
	}
	m.run(ctx, statements...)
}
