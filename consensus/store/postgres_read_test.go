//go:build slow

package store_test

import (
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// Encoding and decoding reuse the values that rows of a certificate share. A row that differs from its
// neighbours must keep its own values.
func TestRowThatDiffersFromNeighboursKeepsItsValues(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, NodeURL: node}); err != nil {
		t.Fatal(err)
	}
	prices, err := store.Open(t.Context(), node)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	w := storetest.FixedNetwork(t, network, 3, 2)
	rows := slices.Concat(
		storetest.Rows(w.Certify(t, first, 1, storetest.Pairs(9)...), network),
		storetest.Rows(w.Certify(t, first+1, 1, storetest.Pairs(3)...), network))
	rows[1].SignData = rows[1].SignData[:1]
	rows[3].ObservedTime = rows[11].ObservedTime
	rows[4].Proof[2][31]++
	if _, err := prices.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	eraseSignData(t, owner, rows[6].ID.String(), rows[7].ID.String())

	found, err := prices.Read(t.Context(), rows[:11], []string{rows[11].ID.String()})
	if err != nil || len(found) != len(rows) {
		t.Fatalf("Read = %d entries, %v; want %d", len(found), err, len(rows))
	}
	for _, entry := range found {
		i := slices.IndexFunc(rows, func(row consensus.Row) bool { return row.ID.String() == entry.ID })
		if i == 6 || i == 7 {
			if entry.Row != nil || !slices.Equal(entry.Part.Unreadable, []string{"sign_data"}) {
				t.Errorf("row %d without signatures: got %v, %v; want no row and sign_data unreadable",
					i, entry.Row, entry.Part)
			}
			continue
		}
		entry.Row.CreatedTime = consensus.Time{}
		if !reflect.DeepEqual(*entry.Row, rows[i]) {
			t.Errorf("row %d is %v, want %v", i, *entry.Row, rows[i])
		}
	}
}

// eraseSignData makes the signatures of some rows NULL, as only the owner can.
func eraseSignData(t *testing.T, owner string, ids ...string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), owner)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	if _, err := conn.Exec(t.Context(), "ALTER TABLE prices ALTER sign_data DROP NOT NULL"); err != nil {
		t.Fatal(err)
	}
	const erase = "UPDATE prices SET sign_data = NULL WHERE id = ANY($1)"
	if _, err := conn.Exec(t.Context(), erase, ids); err != nil {
		t.Fatal(err)
	}
}

// insertRound stores the rows of one certificate and returns them.
func insertRound(t *testing.T, prices store.Prices) []consensus.Row {
	t.Helper()
	certificate := storetest.FixedNetwork(t, network, 3, 2).Certify(t, first, 1, storetest.Pairs(10)...)
	rows := storetest.Rows(certificate, network)
	if done, err := prices.Insert(t.Context(), rows); err != nil || len(done.New) != len(rows) {
		t.Fatalf("Insert = %+v, %v; want %d new rows", done, err, len(rows))
	}
	return rows
}

// wantReadBack checks that Read returns exactly these rows.
func wantReadBack(t *testing.T, prices store.Prices, rows []consensus.Row) {
	t.Helper()
	found, err := prices.Read(t.Context(), rows, nil)
	if err != nil || len(found) != len(rows) {
		t.Fatalf("Read found %d of %d rows, %v; want all", len(found), len(rows), err)
	}
	for _, entry := range found {
		if entry.Row == nil {
			t.Fatalf("row %s has unreadable columns %q", entry.ID, entry.Part.Unreadable)
		}
		entry.Row.CreatedTime = consensus.Time{}
		if !slices.ContainsFunc(rows, func(row consensus.Row) bool { return reflect.DeepEqual(row, *entry.Row) }) {
			t.Errorf("read %v, which was not inserted", *entry.Row)
		}
	}
}

// The test uses a node's role, a separate schema, and unusual settings and encodings.
func TestReadWorksThroughPoolers(t *testing.T) {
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
			if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, NodeURL: node}); err != nil {
				t.Fatal(err)
			}
			prices := openPrices(t, server.Bouncer(t, node).Pooler(t).Through(t, node))
			wantReadBack(t, prices, insertRound(t, prices))
		})
	}
}

// The table's owner has changed columns to json, which has no = operator and no cast to numeric.
func TestReadToleratesJSONColumns(t *testing.T) {
	t.Parallel()
	address := migrated(t, postgrestest.Start(t))
	prices := openPrices(t, address)
	rows := insertRound(t, prices)
	run(t, address, `ALTER TABLE prices
		DROP CONSTRAINT prices_sign_data_array, ALTER sign_data TYPE json,
		DROP CONSTRAINT prices_digits, ALTER lowest TYPE json USING to_json(lowest)`)
	wantReadBack(t, prices, rows)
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
