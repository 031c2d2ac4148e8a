package migrations

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/migrations/grants"
)

// withoutViews makes a change of the type of the prices, which Postgres refuses while a view uses them. It
// drops these views before, and makes them again as they were.
func (m *migration) withoutViews(ctx context.Context, change func() error) error {
	views, err := m.priceViews(ctx)
	if err != nil {
		return err
	}
	for _, name := range slices.Backward(views) { // in the order of readers, or each would wait for the other
		if err := m.lockView(ctx, name); err != nil {
			return err
		}
	}
	saved := make([]view, len(views))
	for i, name := range views {
		if err := m.checkGrantors(ctx, name); err != nil {
			return err
		}
		saved[i], err = m.readView(ctx, name)
		if err != nil {
			return err
		}
	}
	for _, v := range slices.Backward(saved) {
		if err := m.run(ctx, "DROP VIEW "+v.name); err != nil {
			return err
		}
	}
	if err := change(); err != nil {
		return err
	}
	for _, v := range saved {
		if err := m.restoreView(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

// lockView keeps others from changing a view, so that none of their changes is lost when it is made again.
// LOCK TABLE would also lock the tables that the view uses, by the rights of the view's owner.
func (m *migration) lockView(ctx context.Context, name string) error {
	const sameOwner = `SELECT format('ALTER VIEW %s OWNER TO %I', $1::text, pg_get_userbyid(relowner))
		FROM pg_class WHERE oid = $1::regclass`
	statements, err := m.texts(ctx, sameOwner, name)
	if err != nil {
		return fmt.Errorf("read owner of view %s: %w", name, err)
	}
	for _, statement := range statements {
		_, err := m.tx.ExecContext(ctx, statement)
		if grants.Denied(err) {
			err = fmt.Errorf("%w; a superuser, or a member of the role that owns the view, may change it", err)
		}
		if err != nil {
			return fmt.Errorf("lock view %s: %w", name, explainWait(err))
		}
	}
	return nil
}

// checkGrantors refuses a view with rights that are not from its owner. Only the role that gave them could
// give them again, so that they end with its own.
func (m *migration) checkGrantors(ctx context.Context, name string) error {
	const query = `SELECT DISTINCT pg_get_userbyid(grantor) AS role
		FROM pg_class JOIN pg_attribute ON attrelid = pg_class.oid, aclexplode(nullif(relacl || attacl, '{}'))
		WHERE pg_class.oid = $1::regclass AND grantor <> relowner ORDER BY role`
	roles, err := m.texts(ctx, query, name)
	if err != nil {
		return fmt.Errorf("read who gave rights on view %s: %w", name, err)
	}
	if len(roles) > 0 {
		return fmt.Errorf("view %s has rights that %s passed on: revoke them before, and give them again after",
			name, strings.Join(roles, ", "))
	}
	return nil
}

// view is a view as it was stored.
type view struct {
	name       string // with its schema, quoted
	definition string // the statement that makes it
	columns    string
	properties []string // statements that set its owner and its comments
	rights     []right
}

// right is what a role may do with a view.
type right struct {
	what, role string
	grantable  bool
}

func (m *migration) readView(ctx context.Context, name string) (view, error) {
	v := view{name: name}
	// The columns are compared without their precision, which is what changes.
	const definition = `SELECT format('CREATE VIEW %s%s AS%s', $1::text,
			' WITH (' || array_to_string(reloptions, ', ') || ')', rtrim(pg_get_viewdef(oid), ';')),
		(SELECT string_agg(format('%I %s', attname, atttypid::regtype), ', ' ORDER BY attnum) FROM pg_attribute
			WHERE attrelid = pg_class.oid AND attnum > 0)
		FROM pg_class WHERE oid = $1::regclass`
	err := m.tx.QueryRowContext(ctx, definition, name).Scan(&v.definition, &v.columns)
	if err != nil {
		return v, fmt.Errorf("read view %s: %w", name, err)
	}
	const properties = `SELECT format('ALTER VIEW %s OWNER TO %I', $1::text, pg_get_userbyid(relowner))
		FROM pg_class WHERE oid = $1::regclass AND pg_get_userbyid(relowner) <> current_user
	UNION ALL
	(SELECT format('COMMENT ON %s IS %L',
			coalesce('COLUMN ' || $1 || '.' || quote_ident(attname), 'VIEW ' || $1), description)
		FROM pg_description LEFT JOIN pg_attribute ON attrelid = objoid AND attnum = objsubid AND attnum > 0
		WHERE classoid = 'pg_class'::regclass AND objoid = $1::regclass ORDER BY objsubid)`
	v.properties, err = m.texts(ctx, properties, name)
	if err != nil {
		return v, fmt.Errorf("read owner and comments of view %s: %w", name, err)
	}
	v.rights, err = m.viewRights(ctx, name)
	return v, err
}

// viewRights returns who may do what with a view and its columns, in order.
func (m *migration) viewRights(ctx context.Context, name string) (rights []right, err error) {
	const query = `SELECT privilege_type || coalesce(' (' || quote_ident(attname) || ')', '') AS what,
			CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END AS role,
			bool_or(is_grantable)
		FROM (
			SELECT NULL AS attname, given.*
			FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) given
			WHERE oid = $1::regclass
			UNION ALL
			SELECT attname, given.* FROM pg_attribute, aclexplode(attacl) given WHERE attrelid = $1::regclass
		) all_given GROUP BY what, role ORDER BY what, role`
	rows, err := m.tx.QueryContext(ctx, query, name)
	if err != nil {
		return nil, fmt.Errorf("read rights on view %s: %w", name, err)
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var r right
		if err := rows.Scan(&r.what, &r.role, &r.grantable); err != nil {
			return nil, fmt.Errorf("read rights on view %s: %w", name, err)
		}
		rights = append(rights, r)
	}
	return rights, rows.Err()
}

// restoreView makes a view again, and compares it with what it was.
func (m *migration) restoreView(ctx context.Context, v view) error {
	for _, statement := range append([]string{v.definition}, v.properties...) {
		if err := m.run(ctx, statement); err != nil {
			return err
		}
	}
	if err := m.restoreRights(ctx, v); err != nil {
		return err
	}
	now, err := m.readView(ctx, v.name)
	if err != nil {
		return err
	}
	same := now.columns == v.columns &&
		slices.Equal(now.properties, v.properties) && slices.Equal(now.rights, v.rights)
	if !same {
		return fmt.Errorf("view %s can't be made again as it was: drop it before, and make it again after", v.name)
	}
	return nil
}

// restoreRights grants what the roles had, and revokes what new views get by default.
func (m *migration) restoreRights(ctx context.Context, v view) error {
	byDefault, err := m.viewRights(ctx, v.name)
	if err != nil {
		return err
	}
	for _, r := range byDefault {
		if slices.Contains(v.rights, r) {
			continue
		}
		if err := m.run(ctx, "REVOKE "+r.what+" ON "+v.name+" FROM "+r.role); err != nil {
			return err
		}
	}
	for _, r := range v.rights {
		if slices.Contains(byDefault, r) {
			continue
		}
		grant := "GRANT " + r.what + " ON " + v.name + " TO " + r.role
		if r.grantable {
			grant += " WITH GRANT OPTION"
		}
		if err := m.run(ctx, grant); err != nil {
			return err
		}
	}
	return nil
}
