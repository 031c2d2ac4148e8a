//go:build slow

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The Go and JavaScript examples must verify each row against the members and quorum that applied in its round.
func TestExamplesApplyRosterOfEachRound(t *testing.T) {
	t.Parallel()
	dir := installJS(t)
	path := filepath.Join(dir, "roster.txt")
	network := storetest.FixedNetwork(t, "acme", 3, 3)
	text := fmt.Sprintf(`quorum=2 from=1970-01-01T00:05Z
quorum=3
quorum=4 from=1970-01-01T01:06:00+01:00
%s from=1970-01-01T00:02:00Z # node1
%s until=1970-01-01T00:04:00Z
%s
# %[2]s
`, network.Roster[0], network.Roster[1], network.Roster[2])
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	byMinute := map[consensus.Round]bool{1: false, 2: true, 3: true, 4: false, 5: true, 6: false}
	for minute, valid := range byMinute {
		row := network.Certify(t, 60*minute, 3000).Row("acme", "ETH-USD")
		if err := verify(row, 1, path); (err == nil) != valid {
			t.Errorf("Go, minute %d: got error %v, want valid = %t", minute, err, valid)
		}
		line, err := json.Marshal(row)
		if err != nil {
			t.Fatal(err)
		}
		check := exec.CommandContext(t.Context(), "node", filepath.Join(dir, "check.mjs"), "acme", "1", path)
		check.Stdin = bytes.NewReader(line)
		if out, err := check.CombinedOutput(); (err == nil) != valid {
			t.Errorf("JavaScript, minute %d: got error %v, want valid = %t\n%s", minute, err, valid, out)
		}
	}
	if _, err := readRoster(strings.Fields(text)); err == nil {
		t.Error("readRoster accepted a roster file's words as arguments, want an error")
	}
}

// The cases are those of the three clients. The example's QUORUM argument states a quorum, so none needs a default.
func TestJSExampleRejectsTheSameRostersAsTheClients(t *testing.T) {
	t.Parallel()
	dir := installJS(t)
	var shared struct {
		Network string
		Cases   []struct{ Name, Roster, Row, Want string }
	}
	data, err := os.ReadFile("../../../node/client/testdata/cases.json")
	if err := errors.Join(err, json.Unmarshal(data, &shared)); err != nil || len(shared.Cases) == 0 {
		t.Fatalf("got %d cases and the error %v, want some and none", len(shared.Cases), err)
	}
	for _, c := range shared.Cases {
		if !strings.HasPrefix(c.Name, "roster: ") || strings.HasSuffix(c.Name, ": list") { // it reads one address per line
			continue
		}
		path := filepath.Join(dir, "roster.txt")
		if err := os.WriteFile(path, []byte(c.Roster), 0o600); err != nil {
			t.Fatal(err)
		}
		minimum := "3"
		if c.Name == "roster: lower quorum" { // the clients get no minimum, so they follow its quorum=2
			minimum = "2"
		}
		check := exec.CommandContext(t.Context(), "node", filepath.Join(dir, "check.mjs"), shared.Network, minimum, path)
		check.Stdin = strings.NewReader(c.Row)
		out, _ := check.Output()
		verdict, _, _ := strings.Cut(string(out), " ") // empty if the roster is invalid
		if want := map[string]string{"ok": "ok", "usage": "ok", "quorum": "FAIL"}[c.Want]; verdict != want {
			t.Errorf("%s: got %q, want the verdict %q", c.Name, out, want)
		}
	}
}

func TestJSExampleParsesAddressesLikeGo(t *testing.T) {
	t.Parallel()
	script := filepath.Join(installJS(t), "check.mjs")
	network := storetest.FixedNetwork(t, "acme", 3, 3)
	line, err := json.Marshal(network.Certify(t, 60, 3000).Row("acme", "ETH-USD"))
	if err != nil {
		t.Fatal(err)
	}
	check := func(addresses ...string) (string, error) {
		c := exec.CommandContext(t.Context(), "node", append([]string{script, "acme", "3"}, addresses...)...)
		c.Stdin = bytes.NewReader(line)
		out, err := c.CombinedOutput()
		return string(out), err
	}
	for name, args := range spellings(network.Roster) {
		if out, err := check(args...); err != nil {
			t.Errorf("%s: got %v, want the row to verify\n%s", name, err, out)
		}
	}
	for _, wrong := range malformed() {
		for _, args := range [][]string{{wrong}, {validAddress, wrong}} {
			if out, err := check(args...); err == nil || !strings.Contains(out, `"`+wrong+`" is not an address`) {
				t.Errorf("check.mjs %q: got error %v, want one that names %q:\n%s", args, err, wrong, out)
			}
		}
	}
}

// installJS returns a directory with the JavaScript example and its modules.
func installJS(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../js")); err != nil {
		t.Fatal(err)
	}
	install := exec.CommandContext(t.Context(), "npm", "ci", "--ignore-scripts", "--silent")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}
	return dir
}
