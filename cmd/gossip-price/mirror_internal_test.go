package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func openStore(t *testing.T, url string) store.Prices {
	t.Helper()
	prices, err := store.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prices.Close() })
	return prices
}

// rowsIn returns the rows of network acme, newest first.
func rowsIn(t *testing.T, prices store.Prices) (rows []consensus.Row) {
	t.Helper()
	for page, err := range store.Pages(t.Context(), prices.List, store.Query{Network: "acme"}) {
		if err != nil || page.Junk > 0 {
			t.Fatalf("got %d unreadable rows and error %v, want neither", page.Junk, err)
		}
		rows = append(rows, page.Rows...)
	}
	return rows
}

// expectRows checks that a database has exactly these rows, apart from created_time.
func expectRows(t *testing.T, url string, want []consensus.Row) {
	t.Helper()
	texts := func(rows []consensus.Row) (all []string) {
		for _, row := range rows {
			row.CreatedTime = consensus.Time{}
			all = append(all, jsonOf(t, row))
		}
		slices.Sort(all)
		return all
	}
	if got := rowsIn(t, openStore(t, url)); !slices.Equal(texts(got), texts(want)) {
		t.Errorf("the database has %d rows, which differ from the %d expected", len(got), len(want))
	}
}

// sourceOf serves /v1/prices from a database, in pages of the given size. tamper may change each page.
func sourceOf(t *testing.T, url string, pageSize int, tamper func([]consensus.Row) []consensus.Row) string {
	t.Helper()
	prices := openStore(t, url)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := store.Query{Network: "acme", Limit: pageSize, Below: store.Cursor(r.FormValue("cursor"))}
		q.Since, _ = input.Time(r.FormValue("since"))
		q.Until, _ = input.Time(r.FormValue("until"))
		page, err := prices.List(r.Context(), q)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		if tamper != nil {
			page.Rows = tamper(page.Rows)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"prices": append([]consensus.Row{}, page.Rows...), "next": page.Next})
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func newSQLite(t *testing.T) string { return "sqlite:" + filepath.Join(t.TempDir(), "copy.db") }

func mirrorArgs(signer signing.Address, database string, sources ...string) []string {
	args := []string{"mirror", "--signers", signer.String(), "--quorum", "1", "--network", "acme", "--database", database}
	for _, source := range sources {
		args = append(args, "--from", source)
	}
	return args
}

func jsonLines(t *testing.T, rows ...consensus.Row) string {
	t.Helper()
	var lines strings.Builder
	for _, row := range rows {
		lines.WriteString(jsonOf(t, row) + "\n")
	}
	return lines.String()
}

func TestMirrorCopiesLateRows(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 20)
	original, target := storeOf(t, slices.Concat(rows[:10], rows[14:])), newSQLite(t)
	args := mirrorArgs(signer, target, sourceOf(t, original, 7, nil))
	expect(t, 0, "20 read, 20 stored", "", "", append(args, "--since", "2026-11-27T18:40:00Z")...)
	expect(t, 0, "36 read, 16 stored, 20 already present, 0 invalid", "", "", args...)
	if _, err := openStore(t, original).Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "40 read, 4 stored", "", "", args...)
	expectRows(t, target, rows)
}

func TestMirrorRejectsInvalidRowsFromASource(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 20)
	strangers, _ := signedRows(t, "acme", 1)
	otherNetwork, _ := signedRows(t, "other", 1)
	original, target := storeOf(t, rows), newSQLite(t)
	forged, withheld := rows[3], rows[8]
	faulty := sourceOf(t, original, 7, func(page []consensus.Row) (sent []consensus.Row) {
		for _, row := range page {
			switch row.ID {
			case forged.ID:
				row.Price = rows[30].Price
				sent = append(sent, row, strangers[0], otherNetwork[1])
			case withheld.ID:
			default:
				sent = append(sent, row, row)
			}
		}
		return sent
	})
	code, stdout, stderr := gp(t, "", mirrorArgs(signer, target, faulty)...)
	if code != exitFailure || !strings.Contains(stdout, "79 read, 38 stored, 38 already present, 3 invalid") {
		t.Errorf("got exit code %d and %q, want %d with 38 rows stored and 3 invalid", code, stdout, exitFailure)
	}
	for _, want := range []string{forged.ID.String(), "your roster may be out of date", `wrong network "other"`} {
		if !strings.Contains(stderr, want) {
			t.Errorf("want %q in stderr:\n%s", want, stderr)
		}
	}
	expectRows(t, target, slices.Concat(rows[:3], rows[4:8], rows[9:]))

	// An honest source fills the gaps, even if another source is down.
	args := mirrorArgs(signer, target, faulty, "http://127.0.0.1:1", sourceOf(t, original, 7, nil))
	expect(t, exitFailure, "2 stored", "cannot reach", "", args...)
	expectRows(t, target, rows)
}

func TestMirrorGivesUpOnEndlessPagination(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 1)
	page := jsonOf(t, map[string]any{"prices": rows, "next": "more"})
	endless := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(page))
	}))
	defer endless.Close()
	expect(t, exitFailure, "2 stored", "gave up after 200 pages", "", mirrorArgs(signer, newSQLite(t), endless.URL)...)
}

func TestMirrorGetsPastInvalidHistory(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 105)
	earlierMembers, _ := signedRows(t, "acme", 101)
	target := storeOf(t, rows[202:206])
	source := sourceOf(t, storeOf(t, slices.Concat(earlierMembers, rows[202:])), 1, nil)
	expect(t, exitFailure, "4 stored", "add the earlier members", "", mirrorArgs(signer, target, source)...)
	expectRows(t, target, rows[202:])
}

func TestMirrorRejectsOversizedPagesAndRows(t *testing.T) {
	t.Parallel()
	_, signer := signedRows(t, "acme", 1)
	for want, list := range map[string]string{
		"more than the 500 rows": strings.Repeat("0,", 500) + "0",
		"longer than 65536":      `{"sign_data":[` + strings.Repeat("{},", 30_000) + "{}]}",
	} {
		source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte(`{"prices":[` + list + "]}"))
		}))
		expect(t, exitFailure, "0 stored", want, "", mirrorArgs(signer, newSQLite(t), source.URL)...)
		source.Close()
	}
}

func TestMirrorKeepsOneValidRowPerRound(t *testing.T) {
	t.Parallel()
	network := storetest.NewNetwork(t, "acme", 1, 1)
	rowAt := func(base int) consensus.Row {
		return storetest.Rows(network.Certify(t, consensus.Round(first().Unix()), base), "acme")[0]
	}
	one, other := rowAt(3000), rowAt(3001)
	squatter := storetest.Unsigned(t, "acme", one.Pair, first(), "1") // from a faulty node that shares the table
	target := storeOf(t, []consensus.Row{squatter})
	before := rowsIn(t, openStore(t, target))
	args := mirrorArgs(one.FirstSigner, target, "-")
	expect(t, 0, "2 read, 1 stored, 1 already present", "", jsonLines(t, one, other), args...)
	expect(t, 0, "1 read, 0 stored", "", jsonLines(t, other), args...)
	expectRows(t, target, append(before, one))

	squatter.ID = one.ID
	args = mirrorArgs(one.FirstSigner, storeOf(t, []consensus.Row{squatter}), "-")
	expect(t, exitFailure, "1 rejected by the database", "delete that row", jsonLines(t, one), args...)
}

// The two prices have different IDs, so only the mirror's lookup keeps the second one out.
func TestMirrorFindsStoredRowAnywhereInABatch(t *testing.T) {
	t.Parallel()
	network := storetest.NewNetwork(t, "acme", 1, 1)
	rowAt := func(second, base int) consensus.Row {
		return storetest.Rows(network.Certify(t, consensus.Round(first().Unix()+int64(second)), base), "acme")[0]
	}
	batch := []consensus.Row{rowAt(0, 3000), rowAt(1, 3000), rowAt(2, 3000), rowAt(3, 3000)}
	for second := range batch {
		args := mirrorArgs(batch[0].FirstSigner, storeOf(t, []consensus.Row{rowAt(second, 3001)}), "-")
		expect(t, 0, "4 read, 3 stored, 1 already present", "", jsonLines(t, batch...), args...)
	}
}

func TestMirrorRecomputesUnsignedColumns(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 1)
	row, target := rows[0], newSQLite(t)
	row.CreatedTime.Time, row.LastSignedTime.Time = first().AddDate(-5, 0, 0), first().AddDate(5, 0, 0)
	row.Highest, _ = price.Parse("1")
	row.Observers = 1000
	began := time.Now().Truncate(time.Second)
	expect(t, 0, "1 stored", "", jsonLines(t, row), mirrorArgs(signer, target, "-")...)
	expectRows(t, target, rows[:1])
	if created := rowsIn(t, openStore(t, target))[0].CreatedTime; created.Before(began) {
		t.Errorf("created_time = %s, want the time of the copy, %s or later", created, began)
	}
}

func TestMirrorReportsUsageAndInputErrors(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 1)
	target := newSQLite(t)
	expect(t, exitUsage, "", "--from is required", "", mirrorArgs(signer, target)...)
	expect(t, exitUsage, "", "must start with http://", "", mirrorArgs(signer, target, "node:9000")...)
	expect(t, exitUsage, "", "--signers is required", "", "mirror", "--from", "-")
	expect(t, exitUsage, "", "--addr requires --follow", "", append(mirrorArgs(signer, target, "-"), "--addr", ":1")...)
	expect(t, exitUsage, "", "--follow can't read stdin", "", append(mirrorArgs(signer, target, "-"), "--follow")...)
	expect(t, exitFailure, "", "no rows in the input", "", mirrorArgs(signer, target, "-")...)
	expect(t, exitFailure, "2 stored", "SKIP  stdin  line 2", jsonLines(t, rows[0])+"{}\n"+jsonLines(t, rows[1]),
		mirrorArgs(signer, target, "-")...)
}
