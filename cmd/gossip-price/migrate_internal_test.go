//go:build slow

package main

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// fixDecimals gives a table 18 fixed decimals.
const fixDecimals = `ALTER TABLE prices DROP CONSTRAINT prices_digits,
	ALTER price TYPE numeric(38,18), ALTER lowest TYPE numeric(38,18), ALTER highest TYPE numeric(38,18);`

// `prices` and `verify` must give the same results whether or not the table has 18 fixed decimals.
func TestMigrateDecimalsPreservesPrices(t *testing.T) {
	t.Parallel()
	url := postgrestest.Start(t).Database(t)
	expect(t, 0, "CREATE TABLE", "", "", "migrate", "--database", url)
	expect(t, 0, "", "up to date", "", "migrate", "--database", url)
	expect(t, exitUsage, "", "must be signed", "", "migrate", "--database", url, "--decimals", "18")
	rows, signer := signedRows(t, "acme", 3)
	prices, err := store.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	if _, err := prices.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	read := func() string {
		var all strings.Builder
		for _, form := range []string{"--json", "--csv", "--all"} {
			out := expect(t, 0, "3002.5", "", "", "prices", "--network", "acme", "--database", url, "--all", form)
			all.WriteString(out)
			if form != "--all" {
				expect(t, 0, "", "", out, "verify", "--signers", signer.String(), "--quorum", "1", "--network", "acme")
			}
		}
		return all.String()
	}
	before := read()
	copyOut(t, url, fixDecimals+"COPY (SELECT) TO STDOUT")
	expect(t, 0, "", "up to date", "", "migrate", "--database", url)
	if after := read(); after != before {
		t.Errorf("18 fixed decimals changed the output to:\n%s\nwant:\n%s", after, before)
	}
	expect(t, 0, "ALTER TABLE prices", "", "", "migrate", "--database", url, "--decimals", "signed", "--plan")
	expect(t, 0, "ALTER TABLE prices", "", "", "migrate", "--database", url, "--decimals", "signed")
	expect(t, 0, "", "up to date", "", "migrate", "--database", url, "--decimals", "signed")
	if after := read(); after != before {
		t.Errorf("--decimals signed changed the output to:\n%s\nwant:\n%s", after, before)
	}
}
