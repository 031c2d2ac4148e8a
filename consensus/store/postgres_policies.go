package store

import (
	"context"
	"fmt"
)

// Row-level security hides rows without an error, so an empty result doesn't prove that there are no prices.

// restrictedSQL returns a row if row-level security may hide prices from the current user. With no policy, it hides
// all of them.
const restrictedSQL = `SELECT quote_ident(current_user), quote_ident('select_' || current_user)
WHERE row_security_active('prices') AND (
	SELECT bool_or(polpermissive AND always) AND bool_and(polpermissive OR always)
	FROM pg_policy, LATERAL (SELECT pg_get_expr(polqual, polrelid) = 'true') rule (always)
	WHERE polrelid = 'prices'::regclass AND polcmd IN ('*', 'r')
		AND EXISTS (SELECT FROM unnest(polroles) target WHERE target = 0 OR pg_has_role(target, 'USAGE'))
) IS NOT TRUE`

// Restricted is implemented by the databases that Open and OpenReader return.
type Restricted interface {
	Restriction(ctx context.Context) (string, error)
}

// Restriction describes the row-level security that may hide prices from the current user. It returns "" if there
// is none.
func (p *prices) Restriction(ctx context.Context) (description string, err error) {
	if _, isPostgres := p.database.(*postgres); !isPostgres {
		return "", nil
	}
	row, err := p.queryRow(ctx, restrictedSQL)
	if row == nil {
		return "", err
	}
	return fmt.Sprintf("row-level security may hide prices from database user %s; to show them all, have "+
		"the table's owner add a policy and drop any restrictive one: "+
		"CREATE POLICY %[2]s ON prices FOR SELECT TO %[1]s USING (true)", row[0], row[1]), err
}

// explainEmpty is called when a query found nothing. It returns an error if a policy may be hiding every row of the
// query's network and pair. If some are visible, the policy is taken to be deliberate.
func (p *prices) explainEmpty(ctx context.Context, q Query) error {
	restriction, err := p.Restriction(ctx)
	if restriction == "" {
		return err
	}
	const anyRow = "SELECT 1 FROM prices WHERE $1 IN ('', network) AND $2 IN ('', pair) LIMIT 1"
	if visible, err := p.queryRow(ctx, anyRow, q.Network, string(q.Pair)); err != nil || visible != nil {
		return err
	}
	return fmt.Errorf("no matching rows are visible: %s", restriction)
}

// read is like run, for a statement that selects rows that match q.
func (p *prices) read(ctx context.Context, q Query, st statement, visit visitor) error {
	empty := true
	err := p.run(ctx, st, func(values [][]byte) {
		empty = false
		visit(values)
	})
	if err == nil && empty {
		return p.explainEmpty(ctx, q)
	}
	return err
}
