// Package partitions defines what a partitioned prices table should look like, as SQL that migrate, the audit and
// the function prices_add_partitions share. It only builds text, and may use nothing else.
package partitions

import "fmt"

// Gaps returns a query for the ranges of round_time that no partition covers, from 2020 until two months ahead.
// parent is a regclass expression. A range lies within one UTC month, and has the columns low, high and child, a
// name for its partition. The query needs the settings timezone = UTC and datestyle = ISO.
func Gaps(parent string) string {
	return fmt.Sprintf(`WITH bounds AS (
    SELECT coalesce(bound[1]::timestamptz, '-infinity') AS low, coalesce(bound[2]::timestamptz, 'infinity') AS high
    FROM pg_inherits JOIN pg_class ON oid = inhrelid, regexp_match(pg_get_expr(relpartbound, 0),
      $$FROM [(](?:'(.*)'|MINVALUE)[)] TO [(](?:'(.*)'|MAXVALUE)[)]$$) bound
    WHERE inhparent = %[1]s AND bound IS NOT NULL AND pg_get_partkeydef(inhparent) = 'RANGE (round_time)'
  ), ranges AS (
    SELECT low, lead(low) OVER (ORDER BY low) AS high FROM (
      SELECT generate_series('2020-01-01', now() + '3 months', '1 month')
      UNION SELECT unnest(ARRAY[low, high]) FROM bounds
    ) cuts (low)
  )
  SELECT low, high, CASE WHEN low = date_trunc('month', low) AND to_regclass(monthly) IS NULL
    THEN monthly ELSE monthly || to_char(low, '_DD_HH24MI') END AS child
  FROM ranges, pg_class, concat(relnamespace::regnamespace, '.prices_', to_char(low, 'YYYY_MM')) monthly
  WHERE oid = %[1]s AND pg_get_partkeydef(oid) = 'RANGE (round_time)'
    AND low >= '2020-01-01' AND date_trunc('month', low) <= now() + '2 months'
    AND NOT EXISTS (SELECT FROM bounds WHERE bounds.low <= ranges.low AND ranges.low < bounds.high)`, parent)
}

// Restrictions returns a query for the statements that keep the partitions from granting more than parent, a regclass
// expression. Querying a partition directly bypasses the parent's privileges and policies. Of the default privileges
// for new tables, a partition keeps at most SELECT, which pg_dump needs. With row-level security, a partition
// shows the rows that the parent shows, or pg_dump would silently omit them. The query covers only the
// partitions that the current user may alter.
func Restrictions(parent string) string {
	return fmt.Sprintf(`WITH parts AS (
    SELECT oid::regclass AS part, relowner, relacl, relrowsecurity AS secured,
      ARRAY(SELECT polname::text FROM pg_policy WHERE polrelid = pg_class.oid) AS policies FROM pg_class
    WHERE relispartition AND pg_partition_root(oid) = %[1]s AND pg_has_role(relowner, 'USAGE')
  )
  SELECT format('REVOKE %%s ON %%s FROM %%s CASCADE',
    string_agg(concat(privilege_type, ' (' || quote_ident(attname) || ')'), ', '),
    part, coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'))
  FROM parts, LATERAL (SELECT NULL, relacl UNION ALL
    SELECT attname::text, attacl FROM pg_attribute WHERE attrelid = part AND NOT attisdropped) lists (attname, list),
    aclexplode(list)
  WHERE grantor = relowner AND grantee <> grantor AND (NOT coalesce(
      has_column_privilege(grantee, %[1]s, attname, privilege_type), has_table_privilege(grantee, %[1]s, privilege_type))
    OR privilege_type <> 'SELECT' AND grantee IN (SELECT given.grantee FROM pg_default_acl, aclexplode(defaclacl) given))
  GROUP BY part, grantee
  UNION ALL
  SELECT format(concat('LOCK TABLE ONLY %%1$s; ', -- readers lock the parent first too
    'DROP POLICY IF EXISTS follow_parent ON %%2$s; ALTER TABLE %%2$s %%3$s ROW LEVEL SECURITY',
    CASE WHEN relrowsecurity THEN '; CREATE POLICY follow_parent ON %%2$s FOR SELECT '
      'USING (EXISTS (SELECT FROM %%1$s p WHERE p.id = %%2$s.id AND p.round_time = %%2$s.round_time))' END),
    %[1]s, part, CASE WHEN wanted THEN 'ENABLE' ELSE 'DISABLE' END)
  FROM parts JOIN pg_class ON oid = %[1]s,
    LATERAL (SELECT relrowsecurity OR secured AND 'follow_parent' <> ANY (policies)) security (wanted)
  WHERE secured <> wanted OR relrowsecurity <> ('follow_parent' = ANY (policies))
  ORDER BY 1 DESC`, parent)
}
