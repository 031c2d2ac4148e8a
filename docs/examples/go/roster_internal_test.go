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

// The examples in Go and JavaScript count each row by the lines for its round.
func TestDatedRoster(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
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
	err := errors.Join(os.CopyFS(folder, os.DirFS("../js")), os.WriteFile(path, []byte(text), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	install := exec.CommandContext(t.Context(), "npm", "ci", "--ignore-scripts", "--silent")
	install.Dir = folder
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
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
