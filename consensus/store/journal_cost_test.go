package store_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const costRounds = 6

// journalOfRivals returns a journal whose prices are stored, but for one that was refused in each round. With
// rivals the store has the rows of other certificates, as a member causes that signs two reports.
func journalOfRivals(t testing.TB, pairs int, rivals bool) (calls map[string]func()) {
	t.Helper()
	w := storetest.FixedNetwork(t, network, 3, 2)
	j := open(t, filepath.Join(t.TempDir(), "main.db"))
	const last = first + costRounds
	var c *consensus.Certificate
	for round := first; round < last; round++ {
		c = w.Certify(t, round, 1, storetest.Pairs(pairs)...)
		keep(t, j, w, c)
		outcomes := []store.Outcome{{Round: round, Pair: c.Pairs[0], Refused: "no"}}
		for _, row := range storetest.Rows(w.Certify(t, round, 2, c.Pairs[1:]...), network) {
			outcome := store.Outcome{Round: round, Pair: row.Pair}
			if rivals {
				outcome.Row = &row
			}
			outcomes = append(outcomes, outcome)
		}
		markPrices(t, j, last.Start(), outcomes...)
	}
	check := func(_ any, err error) {
		if err != nil {
			t.Error(err)
		}
	}
	refusal := store.Outcome{Round: first, Pair: c.Pairs[0], Refused: "no"}
	return map[string]func(){
		"Index":   func() { check(j.Index(t.Context(), first, last)) },
		"Keep":    func() { keep(t, j, w, c) },
		"Backlog": func() { check(j.Backlog(t.Context())) },
		"Due":     func() { duePairs(t, j, last.Start().Add(time.Hour)) },
		"Mark":    func() { markPrices(t, j, last.Start(), refusal) },
		"Prune":   func() { check(nil, j.Prune(t.Context(), last)) },
	}
}

// bytesRead returns how much the process has read from files, or 0 if the system does not say.
func bytesRead() (count int) {
	text, _ := os.ReadFile("/proc/self/io")
	_, _ = fmt.Sscanf(string(text), "rchar: %d", &count)
	return count
}

// fewestAllocations returns the allocations of a call. The count is that of the whole process, where other
// goroutines can only add to it, so the lowest of several counts is the best.
func fewestAllocations(call func()) float64 {
	var counts []float64
	for range 5 {
		counts = append(counts, testing.AllocsPerRun(1, call))
	}
	return slices.Min(counts)
}

// TestCostOfRivalRows counts allocations, and reads too: the memory of SQLite is not Go's.
func TestCostOfRivalRows(t *testing.T) { //nolint:paralleltest // it counts for the whole process
	honest := journalOfRivals(t, 500, false)
	rivals := journalOfRivals(t, 500, true) // more than the page cache holds
	for _, name := range []string{"Backlog", "Index", "Keep", "Due", "Prune", "Mark"} {
		want := fewestAllocations(honest[name])
		before := bytesRead()
		got := fewestAllocations(rivals[name])
		read := bytesRead() - before
		if got > want+100 {
			t.Errorf("%s: %v allocations with rival rows, %v without", name, got, want)
		}
		if name != "Mark" && read > 200<<10 { // Mark has SQLite rewrite the certificate that it changes
			t.Errorf("%s reads %d bytes", name, read)
		}
	}
}

const listRounds = 300

// journalOfLists returns the path of a journal whose certificates have several different lists of pairs, as a
// proposer causes that leaves pairs out. They share a report, which Index does not read.
func journalOfLists(t testing.TB, lists int) string {
	t.Helper()
	w := storetest.FixedNetwork(t, network, 31, 1)
	path := filepath.Join(t.TempDir(), "main.db")
	j := open(t, path)
	report := *storetest.FixedNetwork(t, network, 1, 1).Certify(t, first, 1).Report
	pairs := storetest.Pairs(1000)
	var list []*consensus.Certificate
	for i := range listRounds {
		report.Round++
		some := slices.Concat(pairs[:i%lists], pairs[i%lists+1:])
		list = append(list, &consensus.Certificate{Report: new(report), Pairs: some})
	}
	keep(t, j, w, list...)
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

func indexLists(t testing.TB, j *store.Journal) {
	t.Helper()
	entries, err := j.Index(t.Context(), first, first+listRounds)
	if err != nil || len(entries) != listRounds || len(entries[0].Pairs) != 999 {
		t.Fatalf("%d entries, %v", len(entries), err)
	}
}

// TestCostOfManyLists: a list costs little when it is read first, and nothing afterwards.
func TestCostOfManyLists(t *testing.T) { //nolint:paralleltest // it counts for the whole process
	count := func(lists int) (cold, warm float64) {
		path := journalOfLists(t, lists)
		cold = fewestAllocations(func() {
			j := open(t, path)
			indexLists(t, j)
			_ = j.Close()
		})
		j := open(t, path)
		return cold, fewestAllocations(func() { indexLists(t, j) })
	}
	wantCold, wantWarm := count(1)
	cold, warm := count(listRounds)
	if cold > wantCold+50*listRounds || warm > wantWarm+100 {
		t.Errorf("%v allocations, then %v; with one list %v, then %v", cold, warm, wantCold, wantWarm)
	}
}

// BenchmarkJournalWithLiars measures the frequent calls with 1,000 pairs.
func BenchmarkJournalWithLiars(b *testing.B) {
	measure := func(name string, call func()) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			call()
			for b.Loop() {
				call()
			}
		})
	}
	for _, rivals := range []bool{false, true} {
		calls := journalOfRivals(b, 1000, rivals)
		for _, name := range slices.Sorted(maps.Keys(calls)) {
			measure(fmt.Sprintf("%s/rivals=%v", name, rivals), calls[name])
		}
	}
	for _, lists := range []int{1, listRounds} {
		j := open(b, journalOfLists(b, lists))
		measure(fmt.Sprintf("Index/lists=%d", lists), func() { indexLists(b, j) })
	}
}

// BenchmarkJournalRound measures what a node does with its journal in a round without faults.
func BenchmarkJournalRound(b *testing.B) {
	w := storetest.FixedNetwork(b, network, 3, 2)
	for _, pairs := range []int{1, 1000} {
		b.Run(fmt.Sprintf("pairs=%d", pairs), func(b *testing.B) {
			j := open(b, filepath.Join(b.TempDir(), "main.db"))
			c := w.Certify(b, first, 1, storetest.Pairs(pairs)...)
			report := *c.Report
			domain := signing.NewDomain(network)
			b.ReportAllocs()
			for b.Loop() {
				report.Round++
				report.Root = consensus.PricesDigest(domain, report.Root)
				keep(b, j, w, &consensus.Certificate{Report: new(report), Pairs: c.Pairs, Completed: c.Completed})
				newest, newestErr := j.Newest(b.Context())
				var outcomes []store.Outcome
				for _, pair := range duePairs(b, j, c.Completed) {
					outcomes = append(outcomes, store.Outcome{Round: report.Round, Pair: pair})
				}
				markPrices(b, j, c.Completed, outcomes...)
				newest.ID = report.Root
				backlog, backlogErr := j.Backlog(b.Context())
				err := errors.Join(newestErr, backlogErr, j.SetNewest(b.Context(), newest))
				if err != nil || len(outcomes) != pairs || backlog.Waiting != 0 {
					b.Fatalf("%d prices were due and %d still wait: %v", len(outcomes), backlog.Waiting, err)
				}
			}
		})
	}
}

// BenchmarkKeep measures the journal's part of a round. With TMPDIR=/dev/shm the time is that of the CPU.
func BenchmarkKeep(b *testing.B) {
	for _, size := range []struct{ pairs, scopes int }{{1, 1}, {1000, 1}, {1000, 300}} {
		b.Run(fmt.Sprintf("pairs=%d/scopes=%d", size.pairs, size.scopes), func(b *testing.B) {
			w := storetest.FixedNetwork(b, network, 4, 3)
			j := open(b, filepath.Join(b.TempDir(), "main.db"))
			c := w.Certify(b, first, 1, storetest.Pairs(size.pairs)...)
			report := *c.Report
			domain := signing.NewDomain(network)
			lists := make([][]price.Pair, size.scopes)
			for i := range lists {
				lists[i] = c.Pairs[i:]
			}
			b.ReportAllocs()
			for b.Loop() {
				report.Round++
				report.Root = consensus.PricesDigest(domain, report.Root)
				pairs := lists[int(report.Round)%len(lists)]
				keep(b, j, w, &consensus.Certificate{Report: new(report), Pairs: pairs})
			}
		})
	}
}
