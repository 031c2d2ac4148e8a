//go:build slow

package store_test

import (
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

// Values that repeat travel once, in both directions. No row may get those of its neighbour by that.
func TestRowsAmongNeighbours(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	if _, err := migrations.Apply(t.Context(), owner, node); err != nil {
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
		t.Fatalf("%d entries, %v", len(found), err)
	}
	for _, entry := range found {
		i := slices.IndexFunc(rows, func(row consensus.Row) bool { return row.ID.String() == entry.ID })
		if i == 6 || i == 7 {
			if entry.Row != nil || !slices.Equal(entry.Part.Unreadable, []string{"sign_data"}) {
				t.Errorf("row %d without signatures: %v, %v", i, entry.Row, entry.Part)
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
