//go:build slow

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The examples in Go and JavaScript count each row by the lines for its round.
func TestDatedRoster(t *testing.T) {
	t.Parallel()
	folder := installJS(t)
	path := filepath.Join(folder, "roster.txt")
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
	verifier, err := newVerifier([]string{path}, 1)
	if err != nil {
		t.Fatal(err)
	}
	byMinute := map[consensus.Round]bool{1: false, 2: true, 3: true, 4: false, 5: true, 6: false}
	for minute, holds := range byMinute {
		row := network.Certify(t, 60*minute, 3000).Row("acme", "ETH-USD")
		if err := verifier.Verify(&row); (err == nil) != holds {
			t.Errorf("Go, minute %d: %v", minute, err)
		}
		line, err := json.Marshal(row)
		if err != nil {
			t.Fatal(err)
		}
		check := exec.CommandContext(t.Context(), "node", filepath.Join(folder, "check.mjs"), "acme", "1", path)
		check.Stdin = bytes.NewReader(line)
		if out, err := check.CombinedOutput(); (err == nil) != holds {
			t.Errorf("JavaScript, minute %d: %v, %s", minute, err, out)
		}
	}
	if _, err := newVerifier(strings.Fields(text), 1); err == nil {
		t.Error("the words of a roster count as addresses")
	}
}

// The example in JavaScript takes and refuses the same addresses as the one in Go.
func TestAddressesInJS(t *testing.T) {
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
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
	for _, wrong := range malformed() {
		for _, args := range [][]string{{wrong}, {validAddress, wrong}} {
			if out, err := check(args...); err == nil || !strings.Contains(out, `"`+wrong+`" is not an address`) {
				t.Errorf("%v: %v\n%s", args, err, out)
			}
		}
	}
}

// installJS returns a folder with the example in JavaScript and its modules.
func installJS(t *testing.T) string {
	t.Helper()
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("../js")); err != nil {
		t.Fatal(err)
	}
	install := exec.CommandContext(t.Context(), "npm", "ci", "--ignore-scripts", "--silent")
	install.Dir = folder
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return folder
}
