//go:build slow

package main

import (
	"testing"

	"github.com/gossip-price/gossip-price/test/postgrestest"
)

func TestMirrorCopiesFromPostgresAndWarnsOfHiddenRows(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 260) // more than one page
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	migrateWithRole(t, owner, node)
	expect(t, 0, "520 stored", "", "", mirrorArgs(signer, node, storeOf(t, rows))...)
	target := newSQLite(t)
	expect(t, 0, "520 stored", "", "", mirrorArgs(signer, target, node)...)
	expectRows(t, target, rows)

	runSQL(t, owner, "ALTER TABLE prices ENABLE ROW LEVEL SECURITY; CREATE POLICY eth ON prices USING (pair = 'ETH-USD')")
	expect(t, 0, "260 stored", "warning…row-level security", "", mirrorArgs(signer, newSQLite(t), node)...)
}
