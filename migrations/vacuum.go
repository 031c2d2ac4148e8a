package migrations

import "context"

// untunedTables is a query for the leaf tables whose owner hasn't chosen when inserts trigger a vacuum.
const untunedTables = `SELECT oid::regclass FROM (` + leafTables + `) leaves
  WHERE pg_has_role(relowner, 'USAGE') AND coalesce(reloptions::text, '') NOT LIKE '%autovacuum_vacuum_insert_%'`

// tuneVacuum makes autovacuum keep up with inserts, because a query can skip the table and read only an index for
// vacuumed rows. By default, up to a sixth of the table isn't vacuumed. New partitions copy the default partition's
// settings. The statement blocks neither readers nor writers.
func (m *migration) tuneVacuum(ctx context.Context) {
	untuned := m.strings(ctx, "read vacuum settings", untunedTables)
	if len(untuned) == 0 {
		return
	}
	// The statement finds the tables itself, because the plan for a conversion precedes the partitions.
	m.run(ctx, `DO $$ DECLARE leaf regclass; BEGIN
FOR leaf IN `+untunedTables+`
LOOP
  EXECUTE format('ALTER TABLE %s SET (%s)', leaf,
    'autovacuum_vacuum_insert_scale_factor = 0, autovacuum_vacuum_insert_threshold = 20000');
END LOOP; END $$`)
}
