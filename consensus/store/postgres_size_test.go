//go:build slow

package store_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// BenchmarkStorage measures how much Postgres grows per row, including indexes, and the journal per round. Each
// iteration is a round, and files grow by whole pages, so run it with -benchtime 200x.
func BenchmarkStorage(b *testing.B) {
	server := postgrestest.Start(b)
	for _, members := range []int{4, 16, 31} {
		for _, pairs := range []int{1, 20} {
			b.Run(fmt.Sprintf("members=%d/pairs=%d", members, pairs), func(b *testing.B) {
				measureStorage(b, server.Database(b), members, pairs)
			})
		}
	}
}

func measureStorage(b *testing.B, url string, members, pairs int) {
	b.Helper()
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	ctx := b.Context()
	_, err := migrations.Run(ctx, migrations.Options{DatabaseURL: url})
	check(err)
	prices, err := store.Open(ctx, url)
	check(err)
	defer func() { _ = prices.Close() }()
	conn, err := pgx.Connect(ctx, url)
	check(err)
	defer func() { _ = conn.Close(ctx) }()
	path := filepath.Join(b.TempDir(), "main.db")
	j := open(b, path)
	sizes := func() (table, journal float64) {
		check(conn.QueryRow(ctx, "SELECT pg_total_relation_size('prices')::float8").Scan(&table))
		check(j.Close()) // empties the write-ahead log
		info, err := os.Stat(path)
		check(err)
		j = open(b, path)
		return table, float64(info.Size())
	}
	w := storetest.FixedNetwork(b, network, members, roster.SafeQuorum(members))
	w.Online = members
	rounds := 0
	addRound := func() {
		rounds++
		c := w.Certify(b, first+consensus.Round(rounds), 3000+rounds, storetest.Pairs(pairs)...)
		keep(b, j, w, c)
		done, err := prices.Insert(ctx, storetest.Rows(c, network))
		if err != nil || len(done.New) != pairs {
			b.Fatalf("Insert added %d rows, %v; want %d", len(done.New), err, pairs)
		}
		var outcomes []store.Outcome
		for _, pair := range c.Pairs {
			outcomes = append(outcomes, store.Outcome{Round: c.Round, Pair: pair})
		}
		markPrices(b, j, c.Completed, outcomes...)
	}
	for range 10 { // the first rounds also allocate fixed overhead
		addRound()
	}
	tableBefore, journalBefore := sizes()
	for b.Loop() {
		addRound()
	}
	table, journal := sizes()
	b.ReportMetric(0, "ns/op")
	b.ReportMetric((table-tableBefore)/float64(b.N*pairs), "postgres-B/row")
	b.ReportMetric((journal-journalBefore)/float64(b.N), "journal-B/round")
}
