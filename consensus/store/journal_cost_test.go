package store_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const costRounds = 6

// journalOfRivals creates a journal whose prices are stored, except for a rejected one per round, and returns its
// frequent calls by name. With rivals, the database holds the rows of competing certificates, as happens when a
// member signs two reports.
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
	rejection := store.Outcome{Round: first, Pair: c.Pairs[0], Refused: "no"}
	return map[string]func(){
		"Index":   func() { check(j.Index(t.Context(), first, last)) },
		"Keep":    func() { keep(t, j, w, c) },
		"Backlog": func() { check(j.Backlog(t.Context())) },
		"Due":     func() { duePairs(t, j, last.Start().Add(time.Hour)) },
		"Mark":    func() { markPrices(t, j, last.Start(), rejection) },
		"Prune":   func() { check(nil, j.Prune(t.Context(), last)) },
	}
}

// bytesRead returns how many bytes the process has read, or 0 if the system doesn't report that.
func bytesRead() (count int) {
	text, _ := os.ReadFile("/proc/self/io")
	_, _ = fmt.Sscanf(string(text), "rchar: %d", &count)
	return count
}

// fewestAllocations returns the number of allocations in a call. Other goroutines can inflate the process-wide count,
// so it takes the minimum of several runs.
func fewestAllocations(call func()) float64 {
	var counts []float64
	for range 5 {
		counts = append(counts, testing.AllocsPerRun(1, call))
	}
	return slices.Min(counts)
}

// The test counts bytes read as well as allocations, because SQLite's memory isn't on the Go heap.
func TestRivalRowsAddLittleCostToJournalCalls(t *testing.T) { //nolint:paralleltest // it counts for the whole process
	honest := journalOfRivals(t, 500, false)
	rivals := journalOfRivals(t, 500, true) // more than the page cache holds
	for _, name := range []string{"Backlog", "Index", "Keep", "Due", "Prune", "Mark"} {
		want := fewestAllocations(honest[name])
		before := bytesRead()
		got := fewestAllocations(rivals[name])
		read := bytesRead() - before
		if got > want+100 {
			t.Errorf("%s: %v allocations with rival rows, want at most 100 more than the %v without", name, got, want)
		}
		if name != "Mark" && read > 200<<10 { // Mark makes SQLite rewrite the certificate that it changes
			t.Errorf("%s read %d bytes, want at most 200 KiB", name, read)
		}
	}
}

const listRounds = 300

// journalOfLists returns the path of a journal whose certificates have different lists of pairs, as happens when a
// proposer omits pairs. They share one report, which Index doesn't read.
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
		t.Fatalf("Index = %d entries, %v; want %d with 999 pairs each", len(entries), err, listRounds)
	}
}

// A list of pairs costs a few allocations the first time it is read, and none afterwards.
func TestIndexCachesListsOfPairs(t *testing.T) { //nolint:paralleltest // it counts for the whole process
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
		t.Errorf("got %v allocations cold and %v warm, want at most %v and %v",
			cold, warm, wantCold+50*listRounds, wantWarm+100)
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
					b.Fatalf("%d prices were due and %d are still pending, error %v; want %d and 0",
						len(outcomes), backlog.Waiting, err, pairs)
				}
			}
		})
	}
}

// BenchmarkKeep measures storing a certificate. Set TMPDIR=/dev/shm to measure only CPU time.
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

// Peers choose how much is read for their requests. A write that arrives during a long read must not wait for its end.
func TestLongReadsLetWritesThrough(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	synctest.Test(t, checkLongReads) // a busy machine could exceed the journal's timeout in real time
}

func checkLongReads(t *testing.T) {
	w := storetest.FixedNetwork(t, network, 1, 1)
	j := open(t, filepath.Join(t.TempDir(), "main.db"))
	report := *w.Certify(t, first, 1).Report
	var list []*consensus.Certificate
	var roots []signing.Digest
	for i, pair := range storetest.Pairs(1000) { // several pages, each ending in the middle of a round
		report.Round, report.Root = first+consensus.Round(i/300), signing.Digest{byte(i), byte(i >> 8)}
		list = append(list, &consensus.Certificate{Report: new(report), Pairs: []price.Pair{pair}})
		roots = append(roots, report.Root)
	}
	keep(t, j, w, list...)
	transactions := 0
	j.DelayCommits(func() { transactions++ })
	for name, read := range map[string]func() (int, error){
		"Index": func() (int, error) {
			entries, err := j.Index(t.Context(), first, first+10)
			return len(entries), err
		},
		"Reports": func() (int, error) {
			reports, err := j.Reports(t.Context(), roots, consensus.MaxFound)
			return len(reports), err
		},
		"LastOfEachScope": func() (int, error) {
			entries, err := j.LastOfEachScope(t.Context(), first, first+10)
			return len(entries), err
		},
	} {
		transactions = 0
		if got, err := read(); err != nil || got != len(list) || transactions < 4 {
			t.Errorf("%s: got %d certificates in %d transactions, error %v; want %d in at least 4",
				name, got, transactions, err, len(list))
		}
	}
}

func TestReportsShareOneByteLimitAcrossPages(t *testing.T) {
	t.Parallel()
	const frame = 6 // protobuf tag and length prefix
	w := storetest.FixedNetwork(t, network, 1, 1)
	j := open(t, filepath.Join(t.TempDir(), "main.db"))
	c := w.Certify(t, first, 1)
	keep(t, j, w, c)
	data, err := c.Encode()
	if err != nil {
		t.Fatal(err)
	}
	roots := slices.Repeat([]signing.Digest{c.Root}, 600) // a page has 256
	for _, want := range []int{255, 256, 257, 599} {
		limit := want * (frame + len(data))
		if reports, err := j.Reports(t.Context(), roots, limit); err != nil || len(reports) != want {
			t.Errorf("got %d reports within %d bytes, error %v; want %d", len(reports), limit, err, want)
		}
	}
}

// A node must also start if its disk is too full for the index.
func TestLastOfEachScopeSkipsEarlierCertificatesIfIndexed(t *testing.T) {
	t.Parallel()
	w := storetest.FixedNetwork(t, network, 1, 1)
	j := open(t, filepath.Join(t.TempDir(), "main.db"))
	keep(t, j, w, w.Certify(t, first, 1), w.Certify(t, first+1, 1), w.Certify(t, first+2, 1))
	for _, want := range []int{1, 2} {
		entries, err := j.LastOfEachScope(t.Context(), first, first+1)
		if err != nil || len(entries) != want || entries[want-1].Round != first+1 {
			t.Fatalf("got %v, error %v; want %d entries that end with round %d", entries, err, want, first+1)
		}
		if err := j.Exec(t.Context(), "DROP INDEX IF EXISTS certificates_term"); err != nil {
			t.Fatal(err)
		}
	}
}
