//go:build slow

package store_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The store's conformance suite runs through a pooler that drops startup parameters, followed by PgBouncer in
// transaction mode. The server has unusual date, encoding and escaping settings.
func TestPostgresStoreWorksThroughPoolers(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t,
		"-c", "datestyle=SQL,DMY", "-c", "timezone=Asia/Kolkata", "-c", "intervalstyle=sql_standard",
		"-c", "client_encoding=LATIN1", "-c", "standard_conforming_strings=off", "-c", "bytea_output=escape",
		"-c", "extra_float_digits=-5", "-c", "array_nulls=off")
	pooler := server.Bouncer(t).Pooler(t)
	fresh := func(t *testing.T) string {
		t.Helper()
		address := pooler.Database(t)
		if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: address}); err != nil {
			t.Fatal(err)
		}
		return address
	}
	storetest.Run(t, fresh, run)
	t.Run("out-of-range times", func(t *testing.T) {
		t.Parallel()
		pagesPassOddTimes(t, fresh(t))
	})
	t.Run("search_path", func(t *testing.T) {
		t.Parallel()
		public := fresh(t)
		run(t, public, "CREATE SCHEMA apart")
		apart := public + "&search_path=apart"
		if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: apart}); err != nil {
			t.Fatal(err)
		}
		run(t, public, "UPDATE apart.price_store SET id = 'apart'; DROP TABLE public.prices")
		prices := openPrices(t, apart)
		if id, err := prices.Check(t.Context()); id != "apart" || err != nil {
			t.Errorf("Check = %q, %v; want %q, the store in the URL's search_path", id, err, "apart")
		}
		if _, missing, err := prices.Rights(t.Context()); len(missing) > 0 || err != nil {
			t.Errorf("Rights = missing %q, %v; want none missing", missing, err)
		}
	})
}

// pagesPassOddTimes stores rows with unreadable times. A page may end on any of them without hiding the valid row.
func pagesPassOddTimes(t *testing.T, address string) {
	t.Helper()
	prices := openPrices(t, address)
	odd := []string{"infinity", "2025-11-22 08:30:00+00 BC", "12025-11-22 08:30:00+00"}
	certificate := storetest.NewNetwork(t, network, 1, 1).Certify(t, first, 1, storetest.Pairs(len(odd)+1)...)
	rows := storetest.Rows(certificate, network)
	if _, err := prices.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	run(t, address, "ALTER TABLE prices DROP CONSTRAINT prices_round_begun")
	for i, text := range odd {
		run(t, address, "UPDATE prices SET created_time = '"+text+"' WHERE id = '"+rows[i].ID.String()+"'")
	}
	for limit := range odd {
		page, err := prices.List(t.Context(), store.Query{Network: network, Limit: limit + 1})
		if err != nil || page.Junk != len(odd) || len(page.Rows) != 1 {
			t.Errorf("limit %d: got %d rows and %d skipped, %v; want 1 and %d",
				limit+1, len(page.Rows), page.Junk, err, len(odd))
		}
	}
}

func openPrices(t *testing.T, address string) store.Prices {
	t.Helper()
	prices, err := store.Open(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prices.Close() })
	return prices
}
