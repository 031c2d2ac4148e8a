//go:build slow

package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// TestLargeMirror compares mirror with verify on the same rows. Run it with scripts/bench.sh mirror.
func TestLargeMirror(t *testing.T) {
	t.Parallel()
	total, _ := strconv.Atoi(os.Getenv("TEST_ROWS"))
	if total == 0 {
		t.Skip("set TEST_ROWS to run this benchmark")
	}
	server := postgrestest.Start(t, "-c", "fsync=on", "-c", "synchronous_commit=on", "-c", "full_page_writes=on")
	fmt.Fprintln(t.Output(), "| Rows | Pairs | Command | Time | Relative to verify | Peak memory |")
	fmt.Fprintln(t.Output(), "|---|---|---|---|---|---|")
	rounds := total / 20
	for _, pairs := range []int{1, 20} {
		export, signers := signedExport(t, rounds, pairs)
		sqlite, postgres, overHTTP := newSQLite(t), server.Database(t), server.Database(t)
		expect(t, 0, "", "", "", "migrate", "--database", postgres)
		expect(t, 0, "", "", "", "migrate", "--database", overHTTP)
		trust := []string{"--signers", signers, "--network", "acme"}
		var verify time.Duration
		measure := func(title string, args ...string) {
			took, peak := timeProgram(t, append(args, trust...)...)
			if verify == 0 {
				verify = took
			}
			fmt.Fprintf(t.Output(), "| %d | %d | %s | %.0f s | %.1f | %d MiB |\n",
				rounds*pairs, pairs, title, took.Seconds(), took.Seconds()/verify.Seconds(), peak>>10)
		}
		measure("verify", "verify", export)
		measure("mirror, file to SQLite", "mirror", "--from", export, "--database", sqlite)
		measure("mirror, file to Postgres", "mirror", "--from", export, "--database", postgres)
		addr := unusedAddr(t)
		source := startProgram(t, append(trust, "mirror", "--from", os.DevNull, "--database", sqlite, "--follow", "--addr", addr)...)
		waitUntil(t, "the source responds", func() bool {
			status, _ := httpGet(t, "http://"+addr+"/v1/prices/latest")
			return status == http.StatusOK
		})
		measure("mirror, HTTP to Postgres", "mirror", "--from", "http://"+addr, "--database", overHTTP)
		_ = source.Process.Kill()
		for _, url := range []string{postgres, overHTTP} {
			if got := runSQL(t, url, "SELECT count(*) FROM prices"); got != fmt.Sprint(rounds*pairs) {
				t.Errorf("%s rows were copied", got)
			}
		}
	}
}

// signedExport writes one-minute rounds, each signed by three of four members, as JSON lines.
func signedExport(t *testing.T, rounds, pairs int) (path, signers string) {
	t.Helper()
	network := storetest.NewNetwork(t, "acme", 4, 3)
	network.Pairs = storetest.Pairs(pairs)
	file, err := os.Create(filepath.Join(t.TempDir(), "prices.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	out := bufio.NewWriter(file)
	for i := range rounds {
		round := consensus.Round(first().Add(time.Duration(i-rounds) * time.Minute).Unix())
		for _, row := range storetest.Rows(network.Certify(t, round, 3000+i%100), "acme") {
			_ = json.NewEncoder(out).Encode(row) // Flush reports the error
		}
	}
	if err := errors.Join(out.Flush(), file.Close()); err != nil {
		t.Fatal(err)
	}
	var addresses []string
	for _, member := range network.Roster {
		addresses = append(addresses, member.String())
	}
	return file.Name(), strings.Join(addresses, ",")
}

// timeProgram runs the program and returns its duration and peak RSS in KiB. It samples /proc, because the
// child's rusage includes the memory of this process before the exec.
func timeProgram(t *testing.T, args ...string) (took time.Duration, peak int) {
	t.Helper()
	c := exec.CommandContext(t.Context(), os.Args[0], args...)
	c.Env = []string{asProgram + "=1", "HOME=" + t.TempDir()}
	began := time.Now()
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	highWaterMark := regexp.MustCompile(`VmHWM:\s*(\d+)`)
	for global.Wait(t.Context(), 50*time.Millisecond) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.Process.Pid))
		found := highWaterMark.FindSubmatch(status)
		if found == nil { // the process has exited
			break
		}
		peak, _ = strconv.Atoi(string(found[1]))
	}
	if err := c.Wait(); err != nil {
		t.Fatalf("%s: %v", args, err)
	}
	return time.Since(began), peak
}
