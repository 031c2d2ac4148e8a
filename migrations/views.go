package migrations

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/migrations/grants"
)

// withoutViews drops views, which are listed with dependencies first, calls change, and recreates them. Postgres
// can't replace a table or change the type of a column while a view uses it.
func (m *migration) withoutViews(ctx context.Context, views []string, change func() error) (err error) {
	for _, name := range slices.Backward(views) { // lock in the same order as readers, to avoid deadlocks
		if err := m.lockView(ctx, name); err != nil {
			return err
		}
	}
	saved := make([]view, len(views))
	for i, name := range views {
		if err := m.checkGrantors(ctx, "view", name); err != nil {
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

// lockView blocks concurrent changes to a view, which would be lost when it is recreated. It uses a no-op
// ALTER VIEW because LOCK TABLE would also lock the underlying tables, with the privileges of the view's
// owner.
func (m *migration) lockView(ctx context.Context, name string) error {
	const sameOwner = `SELECT format('ALTER VIEW %s OWNER TO %I', $1::text, pg_get_userbyid(relowner))
		FROM pg_class WHERE oid = $1::regclass`
	statements, err := m.queryStrings(ctx, sameOwner, name)
	if err != nil {
		return fmt.Errorf("read owner of view %s: %w", name, err)
	}
	for _, statement := range statements {
		_, err := m.tx.ExecContext(ctx, statement)
		if grants.Denied(err) {
			err = fmt.Errorf("%w; run migrate as a superuser or as a member of the role that owns the view", err)
		}
		if err != nil {
			return fmt.Errorf("lock view %s: %w", name, explainLockTimeout(err, tableInUse))
		}
	}
	return nil
}

// checkGrantors rejects a view or table with privileges granted by a role other than its owner. Such a grant is
// revoked together with the grantor's own, and only the grantor could recreate it that way.
func (m *migration) checkGrantors(ctx context.Context, kind, name string) error {
	const query = `SELECT DISTINCT pg_get_userbyid(grantor) AS role
		FROM pg_class JOIN pg_attribute ON attrelid = pg_class.oid, aclexplode(nullif(relacl || attacl, '{}'))
		WHERE pg_class.oid = $1::regclass AND grantor <> relowner ORDER BY role`
	roles, err := m.queryStrings(ctx, query, name)
	if err != nil {
		return fmt.Errorf("read grantors of %s: %w", name, err)
	}
	if len(roles) > 0 {
		return fmt.Errorf("%s %s has privileges granted by %s rather than by its owner; "+
			"revoke them, run migrate again, then grant them again",
			kind, name, strings.Join(roles, ", "))
	}
	return nil
}

// view holds everything needed to recreate a view.
type view struct {
	name       string // schema-qualified and quoted
	definition string // the CREATE VIEW statement
	columns    string
	properties []string // statements that restore the owner and comments
	privileges []privilege
}

// privilege is a privilege that a role holds on a view or on one of its columns.
type privilege struct {
	what, role string
	grantable  bool
}

func (m *migration) readView(ctx context.Context, name string) (view, error) {
	v := view{name: name}
	// Column types are read without their precision, because the conversion changes it.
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
	v.properties, err = m.queryStrings(ctx, properties, name)
	if err != nil {
		return v, fmt.Errorf("read owner and comments of view %s: %w", name, err)
	}
	v.privileges, err = m.privileges(ctx, name)
	return v, err
}

// privileges returns the privileges on a view or table and its columns, sorted.
func (m *migration) privileges(ctx context.Context, name string) (privileges []privilege, err error) {
	const query = `SELECT privilege_type || coalesce(' (' || quote_ident(attname) || ')', '') AS what,
			CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END AS role,
			bool_or(is_grantable)
		FROM (
			SELECT NULL AS attname, given.*
			FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) given
			WHERE oid = $1::regclass
			UNION ALL
			SELECT attname, given.* FROM pg_attribute, aclexplode(attacl) given
			WHERE attrelid = $1::regclass AND NOT attisdropped
		) all_given GROUP BY what, role ORDER BY what, role`
	rows, err := m.tx.QueryContext(ctx, query, name)
	if err != nil {
		return nil, fmt.Errorf("read privileges on %s: %w", name, err)
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var r privilege
		if err := rows.Scan(&r.what, &r.role, &r.grantable); err != nil {
			return nil, fmt.Errorf("read privileges on %s: %w", name, err)
		}
		privileges = append(privileges, r)
	}
	return privileges, rows.Err()
}

// restoreView recreates a view and verifies that it matches the original.
func (m *migration) restoreView(ctx context.Context, v view) error {
	if err := m.runAll(ctx, append([]string{v.definition}, v.properties...)...); err != nil {
		return err
	}
	if err := m.restorePrivileges(ctx, v); err != nil {
		return err
	}
	now, err := m.readView(ctx, v.name)
	if err != nil {
		return err
	}
	same := now.columns == v.columns &&
		slices.Equal(now.properties, v.properties) && slices.Equal(now.privileges, v.privileges)
	if !same {
		return fmt.Errorf("cannot recreate view %s exactly; drop it, run migrate again, then recreate it", v.name)
	}
	return nil
}

// restorePrivileges restores the original privileges of a view or table, and revokes any extra ones that the new
// one received by default.
func (m *migration) restorePrivileges(ctx context.Context, v view) error {
	byDefault, err := m.privileges(ctx, v.name)
	if err != nil {
		return err
	}
	for _, r := range byDefault {
		if slices.Contains(v.privileges, r) {
			continue
		}
		if err := m.run(ctx, "REVOKE "+r.what+" ON "+v.name+" FROM "+r.role); err != nil {
			return err
		}
	}
	for _, r := range v.privileges {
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
