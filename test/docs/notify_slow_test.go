//go:build slow

package docs_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The nodes' role inserts each round twice, as two nodes may. The rounds are months apart, so each needs a partition.
func TestNotifyRecipeAnnouncesEachRowOnce(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, partition := range map[string]struct{ before, after bool }{
		"plain": {}, "partitioned first": {before: true}, "partitioned later": {after: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner, node := server.NodeDatabase(t)
			migrateDatabase(t, migrations.Options{DatabaseURL: owner, NodeURL: node, Partition: partition.before})
			listener := connectAndRun(t, node, "LISTEN prices")
			connectAndRun(t, owner, guideBlock(t, "docs/guides/prices.md", "CREATE FUNCTION notify_price"))

			network := storetest.NewNetwork(t, "acme", 4, 3)
			var want []string
			for _, age := range []int{200, 100, 0} {
				round := consensus.Round(time.Now().AddDate(0, 0, -age).Unix())
				rows := storetest.Rows(network.Certify(t, round, 3000, storetest.Pairs(20)...), "acme")
				insertRows(t, node, rows)
				insertRows(t, node, rows)
				for _, row := range rows {
					want = append(want, row.ID.String()+" acme "+string(row.Pair)+" "+row.Price.String())
				}
				migrateDatabase(t, migrations.Options{DatabaseURL: owner, NodeURL: node, Partition: partition.after})
			}
			connectAndRun(t, owner, "NOTIFY prices, 'end'")

			got := notificationsUntilEnd(t, listener)
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("got the %d notifications %q, want the %d rows %q", len(got), got, len(want), want)
			}
		})
	}
}

func notificationsUntilEnd(t *testing.T, listener *pgx.Conn) (all []string) {
	t.Helper()
	for {
		notification, err := listener.WaitForNotification(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if notification.Payload == "end" {
			return all
		}
		var row struct{ ID, Network, Pair, Price string }
		if err := json.Unmarshal([]byte(notification.Payload), &row); err != nil {
			t.Fatalf("decode %s: %v", notification.Payload, err)
		}
		all = append(all, row.ID+" "+row.Network+" "+row.Pair+" "+row.Price)
	}
}

func migrateDatabase(t *testing.T, options migrations.Options) {
	t.Helper()
	if _, err := migrations.Run(t.Context(), options); err != nil {
		t.Fatal(err)
	}
}

func connectAndRun(t *testing.T, url, statements string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(t.Context()) })
	if _, err := conn.Exec(t.Context(), statements); err != nil {
		t.Fatalf("%s: %v", statements, err)
	}
	return conn
}

func insertRows(t *testing.T, url string, rows []consensus.Row) {
	t.Helper()
	prices, err := store.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	if done, err := prices.Insert(t.Context(), rows); err != nil || len(done.Refused) > 0 {
		t.Fatalf("Insert rejected %v (error: %v), want it to accept every row", done.Refused, err)
	}
}
