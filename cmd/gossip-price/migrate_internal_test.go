//go:build slow

package main

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// `prices` and `verify` must give the same results whichever --decimals format the table uses.
func TestMigrateDecimalsPreservesPrices(t *testing.T) {
	t.Parallel()
	url := postgrestest.Start(t).Database(t)
	expect(t, 0, "CREATE TABLE", "", "", "migrate", "--database", url)
	expect(t, 0, "", "up to date", "", "migrate", "--database", url)
	expect(t, exitUsage, "", "must be signed or 18", "", "migrate", "--database", url, "--decimals", "2")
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
	for _, decimals := range []string{"18", "signed"} {
		expect(t, 0, "ALTER TABLE prices", "", "", "migrate", "--database", url, "--decimals", decimals, "--plan")
		expect(t, 0, "ALTER TABLE prices", "", "", "migrate", "--database", url, "--decimals", decimals)
		expect(t, 0, "", "up to date", "", "migrate", "--database", url, "--decimals", decimals)
		if after := read(); after != before {
			t.Errorf("--decimals %s changed the output to:\n%s\nwant:\n%s", decimals, after, before)
		}
	}
}
