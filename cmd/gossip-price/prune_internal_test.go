package main

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestPruneExportsAndDeletesOnlyOldRows(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 10)
	others, _ := signedRows(t, "other", 10)
	url, export := storeOf(t, slices.Concat(rows, others)), filepath.Join(t.TempDir(), "old.csv")
	prune := []string{"prune", "--database", url, "--older-than", "2026-11-27T18:34:00Z", "--network", "acme"}

	const plan = "network acme: 8 rows, from 2026-11-27T18:30:00.000Z to 2026-11-27T18:33:00.000Z\n"
	expect(t, 0, plan, "add --yes", "", append(prune, "--export", export)...)
	expect(t, exitFailure, "", "create export", "", append(prune, "--yes", "--export", filepath.Join(export, "x"))...)
	for _, flag := range []string{"--export", "--network", "--database"} {
		expect(t, exitUsage, "", flag+" is empty", "", append(prune, "--yes", flag, "")...)
	}
	expectRows(t, url, rows)

	expect(t, 0, "deleted 8 rows", "", "", append(prune, "--yes", "--export", export)...)
	expectRows(t, url, rows[8:])
	prune = append(prune, "--network", "other")
	expect(t, exitFailure, "network other: 8 rows", "pass a new file", "", append(prune, "--yes", "--export", export)...)
	expect(t, 0, "deleted 8 rows", "", "", append(prune, "--yes")...)
	expect(t, 0, "nothing to delete", "", "", prune...)

	expect(t, 0, "8 stored", "", "", mirrorArgs(signer, url, export)...)
	expectRows(t, url, rows)
}

// The other network has no row before the cutoff, but it may be the one that the user means.
func TestPruneAsksWhichNetworkUnlessThereIsOnlyOne(t *testing.T) {
	rows, _ := signedRows(t, "acme", 10)
	others, _ := signedRows(t, "other", 10)
	prune := []string{"prune", "--older-than", "2026-11-27T18:34:00Z", "--yes", "--database"}
	shared, own := storeOf(t, slices.Concat(rows, others[8:])), storeOf(t, rows)

	expect(t, exitUsage, "", `"acme" and "other"; add --network`, "", append(prune, shared)...)
	expectRows(t, shared, rows)
	t.Setenv("GP_NETWORK", "other")
	expect(t, exitUsage, "", `GP_NETWORK is "other"; add --network`, "", append(prune, own)...)
	expectRows(t, own, rows)
	t.Setenv("GP_NETWORK", "")
	expect(t, 0, "deleted 8 rows", "", "", append(prune, own)...)
	expectRows(t, own, rows[8:])
}

func TestPruneRejectsMissingFlagsAndRecentCutoffs(t *testing.T) {
	url := newSQLite(t)
	expect(t, exitUsage, "", "--older-than is required", "", "prune", "--database", url)
	expect(t, exitUsage, "", "--database is required", "", "prune", "--older-than", "90d")
	expect(t, exitUsage, "", "pass --older-than 49h or more", "", "prune", "--database", url, "--older-than", "2d")
	expect(t, exitFailure, "", "no such file", "", "prune", "--database", url, "--older-than", "49h")
	t.Setenv("GP_ARCHIVE", "100d")
	expect(t, exitUsage, "", "journals keep 2400h", "", "prune", "--database", url, "--older-than", "90d")
}
