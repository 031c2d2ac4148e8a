package migrations

import (
	"context"
	"fmt"
	"slices"
)

// publication is a logical replication publication.
type publication struct {
	name       string // quoted
	operations string // its publish option, such as "insert, update"
}

// pricesPublications lists the publications that include the prices table or one of its partitions.
const pricesPublications = `SELECT quote_ident(pubname),
	concat_ws(', ',
		CASE WHEN pubinsert THEN 'insert' END,
		CASE WHEN pubupdate THEN 'update' END,
		CASE WHEN pubdelete THEN 'delete' END,
		CASE WHEN pubtruncate THEN 'truncate' END)
FROM pg_publication
WHERE pubname IN (
	SELECT pubname FROM pg_publication_tables
	WHERE schemaname = current_schema()
		AND tablename IN (SELECT 'prices' UNION SELECT relname FROM pg_partition_tree('prices') JOIN pg_class ON oid = relid))
ORDER BY 1`

// unpublished wraps statements that copy rows, so that logical replication skips them. A subscriber already has
// these rows, and would stop at the first duplicate. Other transactions never see the changed publications.
func (m *migration) unpublished(ctx context.Context, statements ...string) []string {
	fields := func(p *publication) []any { return []any{&p.name, &p.operations} }
	publications := collect(ctx, m, "read publications of table prices", fields, pricesPublications)
	const publish = "ALTER PUBLICATION %s SET (publish = '%s')"
	var pause, resume []string
	for _, p := range publications {
		pause = append(pause, fmt.Sprintf(publish, p.name, ""))
		resume = append(resume, fmt.Sprintf(publish, p.name, p.operations))
	}
	return slices.Concat(pause, statements, resume)
}
