package main

import (
	"path/filepath"
	"slices"
	"testing"
)

// These are the values of --database "$URL" and --database "$SERVER/$NAME" if a variable is unset.
func TestCommandsChangeNoDatabaseThatTheFlagDoesNotName(t *testing.T) {
	rows, signer := signedRows(t, "acme", 10)
	url, socket := storeOf(t, rows), filepath.Join(t.TempDir(), "none")
	t.Setenv("GP_DATABASEURL", url)
	t.Setenv("PGDATABASE", "production")
	for _, command := range [][]string{
		{"prune", "--older-than", "2026-11-27T18:34:00Z", "--yes"},
		{"migrate", "--partition"},
		{"mirror", "--from", "-", "--signers", signer.String(), "--quorum", "1", "--network", "acme"},
	} {
		for value, want := range map[string]string{
			"":                                      "--database is empty",
			"postgres://u@/?host=" + socket:         "add the database's name",
			"postgres://u@/?dbname=&host=" + socket: "add the database's name",
			"user=u host=" + socket:                 "add the database's name",
		} {
			expect(t, exitUsage, "", want, "", slices.Concat(command, []string{"--database", value})...)
		}
		for _, value := range []string{"postgres://u@/d?host=" + socket, "postgres://u@/?dbname=d&host=" + socket} {
			expect(t, exitFailure, "", socket, "", slices.Concat(command, []string{"--database", value})...)
		}
	}
	expect(t, exitFailure, "", socket, "", "migrate", "--database", "dbname=d host="+socket)
	expectRows(t, url, rows)
}
