package grants

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/stdlib"

	"github.com/gossip-price/gossip-price/migrations/internal/partitions"
	"github.com/gossip-price/gossip-price/migrations/pgurl"
	"github.com/gossip-price/gossip-price/migrations/sqldb"
)

// Audit checks the access that all roles have to the tables, which hosting providers often change by default. It
// reports who besides the owner and administrators can modify prices, who is denied rows by row-level security, and
// which months the writers were unable to add a partition for. Each finding is a sentence that ends with the SQL or
// command to fix it. Any user who can log in may call Audit, but the tables must exist.
func Audit(ctx context.Context, databaseURL string) (findings []string, err error) {
	config, err := pgurl.Parse(databaseURL)
	if err != nil {
		return nil, err
	}
	db := stdlib.OpenDB(*config.ConnConfig)
	defer func() { err = errors.Join(err, db.Close()) }()
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return nil, fmt.Errorf("connect to database: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // the transaction only reads
	// A hardened database may deny set_config, so only a search_path, which a pooler may have dropped, relies on it.
	_, err = tx.ExecContext(ctx, "SET LOCAL timezone = 'UTC'; SET LOCAL datestyle = 'ISO'; SET LOCAL jit = off")
	if searchPath := config.ConnConfig.RuntimeParams["search_path"]; err == nil && searchPath != "" {
		_, err = tx.ExecContext(ctx, sqldb.SetSearchPath, searchPath)
	}
	if err == nil {
		findings, err = sqldb.Strings(ctx, tx, auditQuery)
	}
	if err != nil {
		return nil, fmt.Errorf("audit database roles: %w", err)
	}
	gaps, err := sqldb.Strings(ctx, tx, fmt.Sprintf(gapsQuery, partitions.Gaps("'prices'::regclass")))
	if err != nil && !Denied(err) {
		return nil, fmt.Errorf("audit partitions: %w", err)
	}
	return append(findings, gaps...), nil
}

// gapsQuery reports the months without a partition that have rows, or that writers should have added one for by now.
// It checks the outcome, so it covers every cause.
const gapsQuery = `SELECT format('table prices has no partition for %%s; as the owner, run: gossip-price migrate --partition',
	string_agg(DISTINCT to_char(gaps.low, 'YYYY-MM'), ', '))
FROM (%s) gaps
WHERE (SELECT min(prices.round_time) FROM prices WHERE prices.round_time >= gaps.low AND prices.round_time < gaps.high) IS NOT NULL
	OR gaps.high > now() AND gaps.low < now() + '1 month' AND to_regproc('prices_add_partitions') IS NOT NULL
HAVING count(*) > 0`

// auditQuery has one branch per kind of finding. Its relations are the two tables, and everything through which
// prices can be written: partitions and updatable views. A role that may insert only some columns is a node.
const auditQuery = `WITH RECURSIVE main AS (
	SELECT * FROM pg_class WHERE oid IN ('prices'::regclass, 'price_store'::regclass)
), relations (oid) AS (
	SELECT oid FROM main
	UNION
	SELECT child FROM relations, LATERAL (
		SELECT inhrelid FROM pg_inherits WHERE inhparent = relations.oid
		UNION ALL
		SELECT ev_class FROM pg_depend JOIN pg_rewrite ON classid = 'pg_rewrite'::regclass AND pg_rewrite.oid = objid
			JOIN pg_class view ON view.oid = ev_class AND relkind = 'v'
		WHERE refclassid = 'pg_class'::regclass AND refobjid = relations.oid
			AND NOT coalesce(reloptions && '{security_invoker=true, security_invoker=on}', false)
	) children (child)
), writers AS (
	SELECT coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC') AS role, oid::regclass::text AS relation,
		string_agg(DISTINCT privilege_type, ', ') AS privileges,
		oid = 'prices'::regclass AND bool_or(privilege_type = 'INSERT')
			AND grantee IN (SELECT oid FROM pg_roles WHERE rolcanlogin) AS may_be_node
	FROM relations JOIN pg_class USING (oid), LATERAL (
		SELECT grantee, privilege_type FROM aclexplode(relacl)
		UNION ALL
		SELECT grantee, privilege_type FROM pg_attribute, aclexplode(attacl)
		WHERE attrelid = pg_class.oid AND (privilege_type = 'UPDATE' OR attname = 'created_time')
	) granted
	WHERE grantee <> relowner AND privilege_type IN ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER')
		AND CASE WHEN relkind = 'v' THEN pg_relation_is_updatable(oid, false) > 0 ELSE true END
	GROUP BY grantee, oid
), access AS (
	SELECT role.oid AS role, main.oid AS relation, command, code
	FROM pg_roles role, main, (VALUES ('SELECT', 'r'), ('INSERT', 'a')) commands (command, code)
	WHERE relrowsecurity AND NOT (rolsuper OR rolbypassrls OR rolname LIKE 'pg\_%')
		AND (relforcerowsecurity OR NOT pg_has_role(role.oid, relowner, 'USAGE'))
		AND has_any_column_privilege(role.oid, main.oid, command)
		AND (relname, command) <> ('price_store', 'INSERT')
		AND ((relname, command) = ('prices', 'SELECT') OR has_any_column_privilege(role.oid, 'prices', 'INSERT')
			AND NOT has_table_privilege(role.oid, 'prices', 'INSERT')) -- a node or a mirror
)
SELECT format('role %s has %s on %s and could alter stored prices; %srun: REVOKE %2$s ON %3$s FROM %1$s',
	role, privileges, string_agg(relation, ', ' ORDER BY relation COLLATE "C"), CASE WHEN bool_or(may_be_node)
		THEN 'if a node or mirror uses this role, run migrate with its URL in GP_NODEDATABASEURL; otherwise ' END)
FROM writers GROUP BY role, privileges
UNION ALL
SELECT DISTINCT format('role %s could alter stored prices as a member of %s; run: REVOKE %2$s FROM %1$s',
	member::regrole, roleid::regrole)
FROM main, pg_auth_members JOIN pg_roles role ON role.oid = member
WHERE roleid IN (relowner, to_regrole('pg_write_all_data'))
	AND NOT (rolsuper OR rolcreaterole OR rolname = session_user OR member = relowner)
	AND member NOT IN (SELECT roleid FROM pg_auth_members WHERE member = relowner) -- a provider's admin group
UNION ALL
SELECT CASE WHEN restrictive IS NULL
	THEN format('row-level security limits %s on %s for role %s; if that is not intended, run: '
		'CREATE POLICY %I ON %2$s FOR %1$s TO %3$s %5$s (true)', command, relation::regclass, role::regrole,
		lower(command) || '_' || pg_get_userbyid(role), CASE code WHEN 'r' THEN 'USING' ELSE 'WITH CHECK' END)
	ELSE format('row-level security limits %s on %s for role %s; if that is not intended, run: DROP POLICY %I ON %2$s',
		command, relation::regclass, role::regrole, restrictive) END
FROM access, LATERAL (
	SELECT bool_or(polpermissive AND always) AS permitted,
		min(polname::text) FILTER (WHERE NOT polpermissive AND NOT always) AS restrictive
	FROM pg_policy, LATERAL (SELECT 'true' =
		pg_get_expr(CASE code WHEN 'a' THEN coalesce(polwithcheck, polqual) ELSE polqual END, polrelid)) rule (always)
	WHERE polrelid = relation AND polcmd::text IN ('*', code)
		AND EXISTS (SELECT FROM unnest(polroles) target WHERE target = 0 OR pg_has_role(role, target, 'USAGE'))
) policies WHERE permitted IS NOT TRUE OR restrictive IS NOT NULL
UNION ALL
SELECT DISTINCT format('every role can create objects in schema %s, which could intercept the queries of other '
	'roles; run: GRANT CREATE ON SCHEMA %1$s TO %2$s; REVOKE CREATE ON SCHEMA %1$s FROM PUBLIC',
	relnamespace::regnamespace, relowner::regrole)
FROM main WHERE has_schema_privilege('public', relnamespace, 'CREATE')
ORDER BY 1 LIMIT 100`
