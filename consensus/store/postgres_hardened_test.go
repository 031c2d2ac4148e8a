//go:build slow

package store_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestPostgresWorksWithoutSetConfig(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, NodeURL: node}); err != nil {
		t.Fatal(err)
	}
	prices := openPrices(t, node)
	if _, err := prices.Check(t.Context()); err != nil {
		t.Fatal(err)
	}
	run(t, owner, "REVOKE EXECUTE ON FUNCTION pg_catalog.set_config(text, text, boolean) FROM PUBLIC")
	run(t, owner, "REVOKE CREATE ON SCHEMA public FROM PUBLIC") // the default since Postgres 15
	rows := storetest.Rows(storetest.NewNetwork(t, network, 1, 1).Certify(t, first, 1), network)
	if done, err := prices.Insert(t.Context(), rows); err != nil || len(done.New) != 1 {
		t.Errorf("Insert added %d rows, %v; want 1", len(done.New), err)
	}
	if page, err := openPrices(t, node).List(t.Context(), store.Query{Network: network}); err != nil || len(page.Rows) != 1 {
		t.Errorf("List returned %d rows, %v; want 1", len(page.Rows), err)
	}
	if _, missing, err := prices.Rights(t.Context()); err != nil || len(missing) > 0 {
		t.Errorf("Rights = missing %q, %v; want none missing", missing, err)
	}
	if findings, err := grants.Audit(t.Context(), node); err != nil || len(findings) > 0 {
		t.Errorf("Audit = %q, %v; want no findings", findings, err)
	}
}
