//go:build slow

package store_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// Each case adds something that the nodes' role may not use, and follows the advice in the errors until a row is stored.
func TestDeniedInsertLeadsToTheMissingPrivilege(t *testing.T) {
	t.Parallel()
	trigger := func(body string) string {
		return "CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN " + body + "; RETURN new; END';" +
			"CREATE TRIGGER keep AFTER INSERT ON prices FOR EACH ROW EXECUTE FUNCTION keep()"
	}
	server := postgrestest.Start(t)
	for name, c := range map[string]struct {
		setup  string
		errors []string
	}{
		"bigserial": {"ALTER TABLE prices ADD n bigserial", []string{"GRANT USAGE ON SEQUENCE public.prices_n_seq TO node_"}},
		"default": {
			"CREATE FUNCTION one() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'; REVOKE ALL ON FUNCTION one FROM PUBLIC;" +
				"ALTER TABLE prices ADD n int DEFAULT one()",
			[]string{"GRANT EXECUTE ON ROUTINE one()"},
		},
		"upsert": {
			"CREATE TABLE latest (pair text PRIMARY KEY, price numeric);" +
				trigger("INSERT INTO latest VALUES (new.pair, new.price) ON CONFLICT (pair) DO UPDATE SET price = excluded.price"),
			[]string{"trigger…keep()…GRANT …INSERT… ON TABLE public.latest"},
		},
		"other schema": {
			`CREATE SCHEMA mine; CREATE TABLE mine."Price log" (n serial);` + trigger(`INSERT INTO mine."Price log" DEFAULT VALUES`),
			[]string{"USAGE ON SCHEMA mine", `ON TABLE mine."Price log"`, `ON SEQUENCE mine."Price log_n_seq"`},
		},
		"trigger that updates prices": { // migrate would revoke a grant
			trigger("UPDATE prices SET observers = observers WHERE id = new.id"), []string{"keep()…SECURITY DEFINER"},
		},
		"privilege from migrate": {
			"DO $$ BEGIN EXECUTE (SELECT 'REVOKE INSERT (pair) ON prices FROM ' || (aclexplode(attacl)).grantee::regrole " +
				"FROM pg_attribute WHERE attrelid = 'prices'::regclass AND attname = 'pair'); END $$",
			[]string{"gossip-price migrate"},
		},
		"row-level security": {"ALTER TABLE prices ENABLE ROW LEVEL SECURITY", []string{"gossip-price migrate"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner, node := server.NodeDatabase(t)
			migrate := func() {
				if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, NodeURL: node}); err != nil {
					t.Fatal(err)
				}
			}
			migrate()
			run(t, owner, c.setup)
			prices := openPrices(t, node)
			rows := storetest.Rows(storetest.NewNetwork(t, network, 1, 1).Certify(t, first, 1), network)
			for _, want := range c.errors {
				_, err := prices.Insert(t.Context(), rows)
				text := fmt.Sprint(err)
				if !message.Mentions(text, want) || strings.Contains(text, "migrate") != strings.Contains(want, "migrate") {
					t.Fatalf("Insert = %v, want %q and no other advice", err, want)
				}
				if at := max(strings.Index(text, "GRANT "), strings.Index(text, "ALTER ")); at >= 0 {
					run(t, owner, strings.NewReplacer("<function>", "keep()", "<schema>", "public").Replace(text[at:]))
				}
				migrate() // must not undo the fix
			}
			if done, err := prices.Insert(t.Context(), rows); err != nil || len(done.New) != 1 {
				t.Errorf("after the fixes, Insert added %d rows, %v; want 1", len(done.New), err)
			}
		})
	}
}
