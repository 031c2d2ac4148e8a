package main

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestMirrorCopiesFromDatabase(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 260) // more than one page
	otherNetwork, _ := signedRows(t, "other", 1)
	original, target := storeOf(t, slices.Concat(rows, otherNetwork)), newSQLite(t)
	args := mirrorArgs(signer, target, original)
	expect(t, 0, "4 read, 4 stored", "", "", append(args, "--since", global.RFC3339(rows[516].RoundTime.Time))...)
	expect(t, 0, original+": 520 read, 516 stored, 4 already present, 0 invalid", "", "", args...)
	expectRows(t, target, rows)
	expect(t, 0, "520 already present", "", "", mirrorArgs(signer, target, strings.TrimPrefix(original, "sqlite:"))...)
}

func TestMirrorSkipsInvalidRowsOfDatabase(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 2)
	original, target := storeOf(t, rows), newSQLite(t)
	db, err := sql.Open("sqlite", strings.TrimPrefix(original, "sqlite:"))
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.ExecContext(t.Context(), "UPDATE prices SET price = iif(pair = 'ETH-USD', '1', 'junk') WHERE price = '3001.5'")
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	expect(t, exitFailure, "4 read, 2 stored…2 invalid", "malformed value", "",
		mirrorArgs(signer, target, original)...)
	expectRows(t, target, rows[:2])
}

func TestMirrorExplainsUnusableDatabaseSources(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "other", 1)
	target, missing := storeOf(t, nil), newSQLite(t)
	nowhere := t.TempDir() // no server has a socket there
	for source, want := range map[string]struct {
		code int
		text string
	}{
		storeOf(t, rows): {exitFailure, "no prices for network acme…--network…other"},
		storeOf(t, nil):  {exitFailure, "no prices…--from"},
		missing:          {exitFailure, "--from…no such file"},
		target:           {exitUsage, "--database"},

		"postgres://u:secret@/db?host=" + nowhere:          {exitFailure, "read postgres://u:"},
		"postgresql:///db?password=secret&host=" + nowhere: {exitFailure, "read postgresql:"},
		"password=secret host=" + nowhere:                  {exitFailure, "database"},
		"postgres:/u:secret@/db":                           {exitUsage, "--from"},
	} {
		code, stdout, stderr := gp(t, "", mirrorArgs(signer, target, source)...)
		if code != want.code || !message.Mentions(stderr, want.text) || strings.Contains(stdout+stderr, "secret") {
			t.Errorf("--from %s: got exit code %d, want %d, %q and no password:\n%s%s",
				source, code, want.code, want.text, stdout, stderr)
		}
	}
	if _, err := os.Stat(strings.TrimPrefix(missing, "sqlite:")); err == nil {
		t.Errorf("the mirror created its source %s, want it to stay missing", missing)
	}
}

// The operator deletes the original after a move.
func TestMirrorWarnsAboutNetworksThatItDidNotCopy(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 1)
	others, _ := signedRows(t, "other", 1)
	code, _, stderr := gp(t, "", mirrorArgs(signer, newSQLite(t), storeOf(t, append(rows, others...)))...)
	if code != 0 || !message.Mentions(stderr, "warning:…not copied…: other") {
		t.Errorf("got exit code %d and %q, want 0 and a warning that names the network other", code, stderr)
	}
}

func TestMirrorReadsExportWhoseNameLooksLikeADatabase(t *testing.T) {
	rows, signer := signedRows(t, "acme", 1)
	t.Chdir(t.TempDir())
	if err := os.WriteFile("sqlite:export", []byte(jsonLines(t, rows...)), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "2 stored", "", "", mirrorArgs(signer, newSQLite(t), "sqlite:export")...)
}

func TestMirrorFollowsDatabase(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	network := storetest.NewNetwork(t, "acme", 1, 1)
	rowsAt := func(at time.Time) []consensus.Row {
		return storetest.Rows(network.Certify(t, consensus.Round(at.Unix()), 3000), "acme")
	}
	old, recent := rowsAt(time.Now().Add(-100*time.Hour)), rowsAt(time.Now())
	original, target := storeOf(t, old), storeOf(t, nil)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	exited := make(chan int, 1)
	go func() {
		p := program{Env: cli.Env{Stdout: io.Discard, Stderr: t.Output()}}
		exited <- p.run(ctx, append(mirrorArgs(old[0].FirstSigner, target, original), "--follow", "--addr", "127.0.0.1:0"))
	}()
	copied := openStore(t, target)
	await := func(count int) {
		for len(rowsIn(t, copied)) < count && ctx.Err() == nil {
			global.Wait(ctx, 50*time.Millisecond)
		}
	}
	await(len(old))
	if _, err := openStore(t, original).Insert(t.Context(), recent); err != nil {
		t.Error(err)
	}
	await(len(old) + len(recent))
	cancel()
	if code := <-exited; code != 0 {
		t.Errorf("got exit code %d, want 0", code)
	}
	expectRows(t, target, slices.Concat(old, recent))
}
