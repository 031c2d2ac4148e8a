package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// first returns the start of the tests' first round.
func first() time.Time { return time.Date(2026, time.November, 27, 18, 30, 0, 0, time.UTC) }

// signedRows returns rows for the given number of one-minute rounds, with two pairs each, and their signer.
func signedRows(t *testing.T, network string, rounds int) (rows []consensus.Row, signer signing.Address) {
	t.Helper()
	key, err := signing.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	policy := consensus.Policy{
		Network: network, Pairs: []price.Pair{"BTC-USD", "ETH-USD"}, Roster: []signing.Address{key.Address()},
		Interval: time.Minute, Quorum: 1, MaxDeviation: 10_000, ClockSkew: 5 * time.Second,
	}
	engine := consensus.NewEngine(policy, key)
	for i := range rounds {
		now := first().Add(time.Duration(i) * time.Minute)
		var quotes []price.Quote
		for _, pair := range policy.Pairs {
			p, err := price.Parse(fmt.Sprintf("%d.5", 3000+i))
			if err != nil {
				t.Fatal(err)
			}
			quotes = append(quotes, price.Quote{Pair: pair, Price: p, At: now})
		}
		if _, err := engine.Observe(now, now, policy.AttemptAt(now), quotes); err != nil {
			t.Fatal(err)
		}
		step, err := engine.Step(now, true)
		if err != nil || len(step.Certificates) != 1 {
			t.Fatalf("got %d certificates (error: %v), want 1", len(step.Certificates), err)
		}
		for _, pair := range policy.Pairs {
			rows = append(rows, step.Certificates[0].Row(network, pair))
		}
	}
	return rows, key.Address()
}

// storeOf returns the URL of a new SQLite database that contains rows.
func storeOf(t *testing.T, rows []consensus.Row) string {
	t.Helper()
	url := "sqlite:" + filepath.Join(t.TempDir(), "prices.db")
	prices, err := store.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	if done, err := prices.Insert(t.Context(), rows); err != nil || len(done.New) != len(rows) {
		t.Fatalf("Insert = %+v, %v, want %d new rows", done, err, len(rows))
	}
	return url
}

func TestPricesFiltersByPairTimeAndLimit(t *testing.T) {
	t.Parallel()
	rows, _ := signedRows(t, "acme", 30)
	url := storeOf(t, rows)
	for args, want := range map[string]struct {
		lines int // not counting the header
		first string
	}{
		"":                          {20, "2026-11-27 18:59:00Z  BTC-USD                     3029.5          1        1  0x"},
		"--limit 3 --pair ETH-USD":  {3, "2026-11-27 18:59:00Z  ETH-USD "},
		"--all":                     {60, "2026-11-27 18:59:00Z"},
		"--at 2026-11-27T18:34:59Z": {2, "2026-11-27 18:34:00Z"},
		"--at 2026-11-28 --limit 1": {1, "2026-11-27 18:59:00Z"},
		"--at 2026-11-27T20:34:00+01:00 --pair BTC-USD":         {1, "2026-11-27 18:59:00Z  BTC-USD"},
		"--at 2026-11-28T00:04:59+05:30 --pair BTC-USD":         {1, "2026-11-27 18:34:00Z  BTC-USD"},
		"--from 2026-11-27T18:40:00Z --to 2026-11-27T18:55:00Z": {30, "2026-11-27 18:54:00Z"},
		"--from 2026-11-27 --limit 1":                           {1, "2026-11-27 18:59:00Z"},
		"--csv --at 2026-11-27T18:30:00Z":                       {2, "2026-11-27T18:30:00.000Z,BTC-USD,3000.5,3000.5,3000.5,1,acme,0x"},
		"--from 2026-11-28":                                     {0, ""},
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			command := append([]string{"prices", "--network", "acme", "--database", url}, strings.Fields(args)...)
			out := expect(t, 0, "round", "", "", command...)
			lines := strings.Split(strings.TrimSuffix(out, "\n"), "\n")[1:]
			if len(lines) != want.lines || (len(lines) > 0 && !strings.HasPrefix(lines[0], want.first)) {
				t.Errorf("%d lines, want %d, the first with %q:\n%s", len(lines), want.lines, want.first, out)
			}
		})
	}
	expect(t, 0, "round", "no prices…network other…--network", "",
		"prices", "--network", "other", "--database", url)
	expect(t, 0, "round", "no prices found\n", "",
		"prices", "--network", "acme", "--database", url, "--pair", "SOL-USD")
	expect(t, exitFailure, "", "no price at or before 2026-11-26 00:00:00Z", "",
		"prices", "--network", "acme", "--database", url, "--at", "2026-11-26")
}

// A page with only unreadable rows must not end the listing, and a script must learn that rows are missing.
func TestPricesPagesPastUnreadableRows(t *testing.T) {
	t.Parallel()
	rows, _ := signedRows(t, "acme", 1)
	lastPage := `{"prices":` + jsonOf(t, rows[:1]) + `}`
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.FormValue("cursor") == "" {
			fmt.Fprint(w, `{"prices":[],"junk":7,"next":"next","rounds":[]}`)
			return
		}
		fmt.Fprint(w, lastPage)
	}))
	defer node.Close()
	for _, flag := range []string{"--all", "--limit=1", "--at=2026-11-27T18:30:00Z"} {
		code, out, stderr := gp(t, "", "prices", "--json", "--url", node.URL, flag)
		if code != exitFailure || strings.Count(out, "\n") != 1 || !strings.Contains(stderr, "skipped 7 unreadable rows") {
			t.Errorf("%s: got exit code %d and stderr %q, want 1, one row and an error about 7 skipped rows:\n%s",
				flag, code, stderr, out)
		}
	}
}

// `verify` accepts the output of `prices --json`, and the same row as Postgres formats it. It rejects rows that are
// altered, ambiguous or signed by a non-member.
func TestVerifyAcceptsOnlyValidRows(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 2)
	out := expect(t, 0, `"sign_data"`, "", "",
		"prices", "--network", "acme", "--database", storeOf(t, rows), "--all", "--json")
	row, _, _ := strings.Cut(out, "\n")
	roster := filepath.Join(t.TempDir(), "roster.txt")
	history := fmt.Sprintf("# our signers\n%s until=2026-11-27T18:31:00Z # left\n", signer)
	if err := os.WriteFile(roster, []byte(history), 0o600); err != nil {
		t.Fatal(err)
	}
	postgres := strings.NewReplacer(`"3001.5"`, "3001.500000000000000000", `:00.000Z"`, `:00+00:00"`).Replace(row)
	foreign, _ := signedRows(t, "other", 1)
	encoded, err := json.Marshal(foreign[0])
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		in, signers string
		code        int
		out, err    string
	}{
		"all":             {out, signer.String(), 0, "network acme: 4 checked, 4 ok, 0 failed (quorum 1)", ""},
		"Postgres":        {postgres, signer.String(), 0, "1 ok", ""},
		"byte order mark": {"\ufeff" + out, signer.String(), 0, "4 ok", ""},
		"former member":   {out, roster, exitFailure, "4 checked, 2 ok, 2 failed", "2 of 4 rows fail"},
		"altered price":   {strings.Replace(out, "3001.5", "9001.5", 1), signer.String(), exitFailure, "FAIL  line 1 ", "1 of 4"},
		"non-member":      {row, foreign[0].FirstSigner.String(), exitFailure, "quorum", "1 of 1"},
		"duplicate key":   {`{"price":"1",` + row[1:], signer.String(), exitFailure, "duplicate key", "1 of 1"},
		"capitalized key": {`{"Price":"1",` + row[1:], signer.String(), exitFailure, `"Price" contains characters other than`, "1 of 1"},
		"empty object":    {"{}\n" + row, signer.String(), exitFailure, "FAIL  line 1", "1 of 2"},
		"no network":      {"{}", signer.String(), exitFailure, "network (unknown): 1 checked", "1 of 1"},
		"empty input":     {"\n", signer.String(), exitFailure, "", "no rows"},
		"mixed networks":  {row + "\n" + string(encoded), signer.String(), exitFailure, "", "line 2: the input mixes networks"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			expect(t, test.code, test.out, test.err, test.in, "verify", "--quorum", "1", "--signers", test.signers)
		})
	}
	expect(t, exitFailure, `{"line":5,"id":"`, "", out+string(encoded),
		"verify", "--quorum", "1", "--signers", signer.String(), "--network", "acme", "--json")
	expect(t, exitFailure, `"gaps":[],"network":"acme","ok":0,"pairs":[],`, "", row,
		"verify", "--quorum", "2", "--signers", signer.String(), "--json")
}

func TestCommandsFailIfStdoutIsNotWritable(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 1)
	full, err := os.Open(os.DevNull) // read-only, so writes fail as on a full disk
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = full.Close() }()
	for _, args := range []string{
		"verify --quorum 1 --signers " + signer.String(), "verify --json --quorum 1 --signers " + signer.String(),
		"prices --network acme --database " + storeOf(t, rows), "keygen", "version", "config", "calldata -",
	} {
		p := program{Env: cli.Env{Stdin: strings.NewReader(jsonOf(t, rows)), Stdout: full, Stderr: io.Discard}}
		if code := p.run(t.Context(), strings.Fields(args)); code != exitFailure {
			t.Errorf("%s: exit code = %d, want %d", args, code, exitFailure)
		}
	}
}

// watchWriter calls done on every write once its output contains text.
type watchWriter struct {
	buf  bytes.Buffer
	text string
	done func()
}

func (u *watchWriter) Write(b []byte) (int, error) {
	n, err := u.buf.Write(b)
	if strings.Contains(u.buf.String(), u.text) {
		u.done()
	}
	return n, err
}

// `prices --follow` prints each new price once. Like `status --watch`, it exits with code 0 when it is stopped.
func TestFollowAndWatchRunUntilStopped(t *testing.T) {
	t.Parallel()
	rows, _ := signedRows(t, "acme", 3)
	url := storeOf(t, rows[:4])
	prices, err := store.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &watchWriter{text: "18:31:00Z  ETH-USD", done: func() {
		if _, err := prices.Insert(ctx, rows[4:]); err != nil {
			t.Error(err)
		}
	}}
	all := &watchWriter{text: "18:32:00Z  ETH-USD", done: cancel}
	p := program{Env: cli.Env{Stdout: io.MultiWriter(out, all), Stderr: io.Discard}}
	if code := p.run(ctx, []string{"prices", "--network", "acme", "--database", url, "--follow"}); code != 0 {
		t.Errorf("prices --follow: exit code = %d, want 0", code)
	}
	if lines := strings.Count(all.buf.String(), "Z  "); lines != len(rows) {
		t.Errorf("%d prices, want %d, each once:\n%s", lines, len(rows), all.buf.String())
	}
	watching, stop := context.WithCancel(t.Context())
	defer stop()
	p.Stdout = &watchWriter{text: "cannot reach a node", done: stop}
	if code := p.run(watching, []string{"status", "--watch", "--url", "http://127.0.0.1:1"}); code != 0 {
		t.Errorf("status --watch: exit code = %d, want 0", code)
	}
}

// The first rows arrive after the command has started, and get the same treatment as rows that were there before.
func TestFollowChoosesNetworkOnceEmptyDatabaseHasRows(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]struct {
		text string
		rows int
	}{
		"":                {"18:30:00Z  ETH-USD", 2},
		"--network other": {"select one of: acme", 0},
	} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			rows, _ := signedRows(t, "acme", 1)
			url := storeOf(t, nil)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			header := &watchWriter{text: "observers", done: sync.OnceFunc(func() {
				if _, err := openStore(t, url).Insert(ctx, rows); err != nil {
					t.Error(err)
				}
			})}
			all := &watchWriter{text: want.text, done: cancel}
			p := program{Env: cli.Env{Stdout: io.MultiWriter(header, all), Stderr: all}}
			code := p.run(ctx, append([]string{"prices", "--database", url, "--follow"}, strings.Fields(flags)...))
			out := all.buf.String()
			if code != 0 || !strings.Contains(out, want.text) || strings.Count(out, "Z  ") != want.rows {
				t.Errorf("got exit code %d, want 0, %q and %d rows in:\n%s", code, want.text, want.rows, out)
			}
			if notes := strings.Count(out, "no prices yet"); notes != 1 {
				t.Errorf("got %d notes that the database is empty, want 1:\n%s", notes, out)
			}
		})
	}
}
