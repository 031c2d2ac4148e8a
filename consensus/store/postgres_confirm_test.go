//go:build slow

package store_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// confirmCase is a store with the rows of the first two of three due certificates.
type confirmCase struct {
	prices store.Prices
	due    []store.Kept
}

// confirmPairs is enough pairs for confirming to pay.
const confirmPairs = 100

func newConfirmCase(t *testing.T, address string) confirmCase {
	t.Helper()
	c := confirmCase{prices: openPrices(t, address)}
	signers := storetest.FixedNetwork(t, network, 3, 2)
	for i := range 3 {
		certificate := signers.Certify(t, first+consensus.Round(i), 1, storetest.Pairs(confirmPairs)...)
		c.due = append(c.due, store.Kept{Certificate: certificate, Waiting: certificate.Pairs})
	}
	for _, kept := range c.due[:2] {
		done, err := c.prices.Insert(t.Context(), storetest.Rows(kept.Certificate, network))
		if err != nil || len(done.New) != confirmPairs {
			t.Fatalf("%+v, %v", done, err)
		}
	}
	return c
}

// expect wants some certificates confirmed and the other stored ones as whole rows. It returns the former.
func (c confirmCase) expect(t *testing.T, want int) map[int]*consensus.Row {
	t.Helper()
	confirmed, whole, err := store.ReadBack(t.Context(), c.prices, network, c.due, nil)
	if err != nil || len(confirmed) != want || len(whole) != (2-want)*confirmPairs {
		t.Fatalf("%d confirmed, %d whole rows, %v; want %d confirmed", len(confirmed), len(whole), err, want)
	}
	return confirmed
}

// TestConfirmRowsOfSeveralInserts matters from Postgres 16 on, which may sort the input of all aggregates
// for the sake of one.
func TestConfirmRowsOfSeveralInserts(t *testing.T) {
	t.Parallel()
	address := migrated(t, postgrestest.Start(t))
	c := newConfirmCase(t, address)
	late := c.due[0].Waiting[confirmPairs/2]
	run(t, address, fmt.Sprintf(
		"UPDATE prices SET created_time = created_time + interval '1 s' WHERE pair = '%s'", late))
	for i, newest := range c.expect(t, 2) {
		if newest == nil || newest.Pair != late {
			t.Errorf("certificate %d: the newest row is %+v, want that of %s", i, newest, late)
		}
	}
}

// TestConfirmThroughPoolers has a node's role, a schema of its own, and settings that few have.
func TestConfirmThroughPoolers(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t,
		"-c", "datestyle=SQL,DMY", "-c", "timezone=Asia/Kolkata", "-c", "client_encoding=LATIN1",
		"-c", "standard_conforming_strings=off", "-c", "bytea_output=escape", "-c", "extra_float_digits=-5",
		"-c", "array_nulls=off", "-c", "transform_null_equals=on")
	for _, encoding := range []string{"UTF8", "LATIN1", "SQL_ASCII"} {
		t.Run(encoding, func(t *testing.T) {
			t.Parallel()
			owner, node := server.NodeDatabase(t)
			name := "in_" + encoding
			run(t, owner, fmt.Sprintf(`CREATE DATABASE %q TEMPLATE template0 ENCODING '%s'`, name, encoding))
			owner, node = inDatabase(t, owner, name), inDatabase(t, node, name)
			run(t, owner, "CREATE SCHEMA apart")
			owner, node = owner+"&search_path=apart", node+"&search_path=apart"
			if _, err := migrations.Apply(t.Context(), owner, node); err != nil {
				t.Fatal(err)
			}
			c := newConfirmCase(t, server.Bouncer(t, node).Pooler(t).Through(t, node))
			c.expect(t, 2)
			run(t, owner, fmt.Sprintf(`UPDATE prices SET first_signer = first_signer || 'd'
				WHERE id = '%s'`, c.due[1].Answers[7].ID))
			if c.expect(t, 1)[0] == nil {
				t.Error("the certificate with the changed row is confirmed")
			}
		})
	}
}

// TestConfirmFallsBack has databases that refuse the statement that confirms, but not that of Read.
func TestConfirmFallsBack(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, change := range map[string]string{
		"a type without a cast": `ALTER TABLE prices DROP CONSTRAINT prices_digits,
			ALTER lowest TYPE json USING to_json(lowest)`,
		"a function without the right": "REVOKE EXECUTE ON FUNCTION sha256 FROM PUBLIC",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner, node := server.NodeDatabase(t)
			if _, err := migrations.Apply(t.Context(), owner, node); err != nil {
				t.Fatal(err)
			}
			c := newConfirmCase(t, node)
			run(t, owner, change)
			c.expect(t, 0)
		})
	}
}

// TestReadSignaturesAsJSON has a table whose owner prefers json, which has no operator =, to jsonb.
func TestReadSignaturesAsJSON(t *testing.T) {
	t.Parallel()
	address := migrated(t, postgrestest.Start(t))
	c := newConfirmCase(t, address)
	run(t, address, `ALTER TABLE prices DROP CONSTRAINT prices_sign_data_array,
		ALTER sign_data TYPE json`)
	rows := storetest.Rows(c.due[0].Certificate, network)
	if found, err := c.prices.Read(t.Context(), rows, nil); err != nil || len(found) != len(rows) {
		t.Errorf("%d of %d rows, %v", len(found), len(rows), err)
	}
}

// inDatabase returns a URL with the name of another database.
func inDatabase(t *testing.T, address, name string) string {
	t.Helper()
	parsed, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	parsed.Path = "/" + name
	return parsed.String()
}
