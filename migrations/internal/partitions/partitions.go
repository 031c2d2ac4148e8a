// Package partitions defines what a partitioned prices table should look like, as SQL that migrate, the audit and
// the function prices_add_partitions share.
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

// Revocations returns a query for the statements that keep the partitions from granting more than parent, a regclass
// expression. Querying a partition directly bypasses the parent's privileges and policies. A partition that this
// transaction created keeps at most SELECT from the default privileges, which pg_dump needs.
func Revocations(parent string) string {
	return fmt.Sprintf(`SELECT format('REVOKE %%s ON %%s FROM %%s CASCADE',
    string_agg(privilege_type, ', ' ORDER BY privilege_type), relid, coalesce(quote_ident(rolname), 'PUBLIC'))
  FROM pg_class root, pg_partition_tree(root.oid) JOIN pg_class part ON part.oid = relid,
    aclexplode(part.relacl) LEFT JOIN pg_roles ON pg_roles.oid = grantee
  WHERE root.oid = %s AND level > 0 AND pg_has_role(part.relowner, 'USAGE')
    AND grantor = part.relowner AND grantee <> grantor
    AND (NOT has_table_privilege(grantee, root.oid, privilege_type)
      OR root.relrowsecurity AND (rolbypassrls OR rolsuper) IS NOT TRUE
      OR privilege_type <> 'SELECT' AND age(part.xmin) <= 0)
  GROUP BY relid, rolname ORDER BY 1`, parent)
}
