//go:build slow && unix

package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The test locks an index of a later partition, so any statement that plans a scan of that partition times out.
func TestPruneSkipsPartitionsAfterTheCutoff(t *testing.T) {
	t.Parallel()
	m := newOldMonths(t, postgrestest.Start(t))
	begin(t, m.owner, "ALTER INDEX prices_2026_08_pkey SET TABLESPACE pg_default")
	expect(t, 0, "deleted 50 rows", "", "", "prune", "--older-than", "2026-05-20", "--yes", "--network", "acme", "--database", m.owner)
}

// The cutoff is within July, so that prune both drops partitions and deletes in batches.
func TestOwnersColumnsDoNotCaptureNamesInPrune(t *testing.T) {
	t.Parallel()
	m := newOldMonths(t, postgrestest.Start(t))
	runSQL(t, m.owner, storetest.AddAliasColumns(t))
	expect(t, 0, "deleted 250 rows", "", "", "prune", "--older-than", "2026-07-20", "--yes", "--database", m.owner, "--export", m.export)
	if left := runSQL(t, m.owner, "SELECT concat(to_regclass('prices_2026_05'), to_regclass('prices_2026_06'))"); left != "" {
		t.Errorf("the partitions %s are left, want them dropped", left)
	}
	expect(t, 0, "250 stored", "", "", mirrorArgs(m.rows[0].FirstSigner, m.node, m.export)...)
	expectRows(t, m.node, m.rows)
}

func TestOwnersColumnsDoNotCaptureNamesInExportCommands(t *testing.T) {
	t.Parallel()
	m := newOldMonths(t, postgrestest.Start(t))
	runSQL(t, m.owner, storetest.AddAliasColumns(t))
	export := regexp.MustCompile(`(?i)select row_to_json[^']*`)
	for _, file := range []string{"../../docs/guides/prices.md", "internal/verify/verify.go"} {
		query := export.FindString(readFile(t, file))
		if row := runSQL(t, m.owner, query+" ORDER BY round_time, pair LIMIT 1"); !strings.Contains(row, m.rows[0].ID.String()) {
			t.Errorf("%s: %q returned %q, want the first row", file, query, row)
		}
	}
}
