package store

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// missingGrantSQL returns the GRANT for the object that the server's error message $1 ends with, which has no field of
// its own. It leaves out the two tables whose privileges migrate manages, and would revoke.
const missingGrantSQL = `WITH objects (name, visible, kind, target, privilege) AS (
	SELECT relname, pg_table_is_visible(oid), 'TABLE', format('%s.%I', relnamespace::regnamespace, relname), privilege
	FROM pg_class, unnest('{SELECT, INSERT, UPDATE, DELETE}'::text[]) privilege
	WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND NOT has_table_privilege(oid, privilege)
		AND relname NOT IN ('prices', 'price_store')
	UNION ALL
	SELECT relname, pg_table_is_visible(oid), 'SEQUENCE', format('%s.%I', relnamespace::regnamespace, relname), 'USAGE'
	FROM pg_class WHERE CASE relkind WHEN 'S' THEN NOT has_sequence_privilege(oid, 'USAGE') END
	UNION ALL
	SELECT proname, pg_function_is_visible(oid), 'ROUTINE', oid::regprocedure::text, 'EXECUTE'
	FROM pg_proc WHERE NOT has_function_privilege(oid, 'EXECUTE')
	UNION ALL
	SELECT nspname, true, 'SCHEMA', quote_ident(nspname), 'USAGE'
	FROM pg_namespace WHERE NOT has_schema_privilege(oid, 'USAGE')
)
SELECT format('GRANT %s ON %s %s TO %I', string_agg(privilege, ', ' ORDER BY privilege), kind, target, current_user), kind
FROM objects WHERE right($1, length(name) + 1) = ' ' || name
GROUP BY visible, kind, target ORDER BY visible DESC, kind, target LIMIT 1`

// adviseOnDenial returns the remedy for a write that failed with insufficient privileges. Triggers and column defaults
// run with the writer's privileges, and migrate grants nothing on the objects that they use.
func (p *postgres) adviseOnDenial(ctx context.Context, err error) string {
	const migrate = "run gossip-price migrate as the database owner, and read its warnings"
	denial, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return migrate
	}
	var grant string // stays empty if the query fails
	_ = p.send(ctx, statement{text: missingGrantSQL, arguments: []any{denial.Message}}, func(values [][]byte) {
		grant = "as the database owner, run this for each node's role"
		if string(values[1]) == "TABLE" {
			grant += ", without the privileges that aren't needed"
		}
		grant += ": " + string(values[0])
	})
	outermost := denial.Where[strings.LastIndexByte(denial.Where, '\n')+1:] // of the call stack
	switch {
	case outermost != "" && grant != "":
		return fmt.Sprintf("a trigger or default on prices needs that privilege (%s); %s", outermost, grant)
	case outermost != "":
		return fmt.Sprintf("a trigger or default on prices runs with the node's privileges (%s); as the database owner, "+
			"run: ALTER FUNCTION <function> SECURITY DEFINER SET search_path = <schema>, pg_temp", outermost)
	case grant != "":
		return "a default or constraint on prices needs that privilege; " + grant
	}
	return migrate
}
