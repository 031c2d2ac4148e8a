//go:build slow && unix

package main

import (
	"testing"

	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// The test locks an index of a later partition, so any statement that plans a scan of that partition times out.
func TestPruneSkipsPartitionsAfterTheCutoff(t *testing.T) {
	t.Parallel()
	m := newOldMonths(t, postgrestest.Start(t))
	begin(t, m.owner, "ALTER INDEX prices_2026_08_pkey SET TABLESPACE pg_default")
	expect(t, 0, "deleted 50 rows", "", "", "prune", "--older-than", "2026-05-20", "--yes", "--database", m.owner)
}
