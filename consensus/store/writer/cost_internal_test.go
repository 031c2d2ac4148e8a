//go:build slow && linux

package writer

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// BenchmarkReadBack has one node write a window's rows, and another read them back. It reports the CPU time per
// row of each turn, including the journal, and that of the Postgres server.
func BenchmarkReadBack(b *testing.B) {
	b.Run("postgres", func(b *testing.B) {
		owner, node := postgrestest.Start(b).NodeDatabase(b)
		if _, err := migrations.Run(b.Context(), migrations.Options{DatabaseURL: owner, NodeURL: node}); err != nil {
			b.Fatal(err)
		}
		measureTurns(b, node, serverClock(b, owner))
	})
	b.Run("sqlite", func(b *testing.B) {
		measureTurns(b, "sqlite:"+filepath.Join(b.TempDir(), "prices.db"), func() time.Duration { return 0 })
	})
}

// turnCost is the CPU time that a turn takes on the node and on the server.
type turnCost struct{ node, server time.Duration }

func measureTurns(b *testing.B, databaseURL string, serverTime func() time.Duration) {
	b.Helper()
	const pairs, roundsInWindow = 1000, 3
	network := storetest.FixedNetwork(b, "write", 4, 3)
	writers := []*Writer{newCostWriter(b, network, databaseURL), newCostWriter(b, network, databaseURL)}
	costs := make([]turnCost, len(writers))
	round := writeRound
	for b.Loop() {
		var window []*consensus.Certificate
		for range roundsInWindow {
			round++
			window = append(window, network.Certify(b, round, 3000, storetest.Pairs(pairs)...))
		}
		for i, w := range writers {
			termOf := func(consensus.Round) store.Term { return network.Term() }
			if _, err := w.Journal.KeepByRound(b.Context(), termOf, window); err != nil {
				b.Fatal(err)
			}
			costs[i].server -= serverTime()
			costs[i].node += timeTurn(b, w)
			costs[i].server += serverTime()
		}
	}
	write, read := costs[0], costs[1]
	rows := float64(b.N * roundsInWindow * pairs)
	report := func(who string, write, read time.Duration) {
		b.ReportMetric(float64(write.Microseconds())/rows, who+"-write-µs/row")
		b.ReportMetric(float64(read.Microseconds())/rows, who+"-read-µs/row")
		b.ReportMetric(float64(read)/float64(write), who+"-read/write")
	}
	b.ReportMetric(0, "ns/op") // mostly the cost of creating certificates
	report("node", write.node, read.node)
	if write.server > 0 {
		report("server", write.server, read.server)
	}
}

// timeTurn returns the CPU time of a turn, which must leave nothing pending.
func timeTurn(b *testing.B, w *Writer) time.Duration {
	b.Helper()
	began := processTime()
	err := w.runTurn(b.Context(), insertMissing, w.Now())
	took := processTime() - began
	w.recordResult(b.Context(), err)
	if state := w.State(); state.Err != nil || state.Backlog.Waiting > 0 {
		b.Fatalf("state after a turn = %+v, want no error and nothing pending", state)
	}
	return took
}

func newCostWriter(b *testing.B, network *storetest.Network, databaseURL string) *Writer {
	b.Helper()
	log := slog.New(slog.DiscardHandler)
	journal, err := store.OpenJournal(b.Context(), filepath.Join(b.TempDir(), "write.db"), "write", log)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = journal.Close() })
	prices, err := store.Open(b.Context(), databaseURL)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = prices.Close() })
	return New(Config{
		Policy:        network.Policy,
		FlushInterval: writeFlush,
		Journal:       journal,
		Prices:        prices,
		Now:           time.Now,
		Log:           log,
		Stored:        func(_, _ []store.Outcome) {},
	})
}

func processTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// serverClock returns a function that reports the server's CPU time for the nodes' connections.
func serverClock(b *testing.B, ownerURL string) func() time.Duration {
	b.Helper()
	conn, err := pgx.Connect(b.Context(), ownerURL)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close(b.Context()) })
	return func() (sum time.Duration) {
		rows, _ := conn.Query(b.Context(), `SELECT pid FROM pg_stat_activity
			WHERE datname = current_database() AND usename <> current_user`)
		processes, err := pgx.CollectRows(rows, pgx.RowTo[int])
		if err != nil {
			b.Fatal(err)
		}
		for _, process := range processes {
			var running time.Duration
			text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/schedstat", process))
			_, _ = fmt.Sscan(string(text), &running) // a remote server has no such file
			sum += running
		}
		return sum
	}
}
