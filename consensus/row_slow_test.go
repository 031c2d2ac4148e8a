//go:build slow

package consensus_test

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// jq and JavaScript must read the same price as we do from every row that we accept.
func TestJQAndJavaScriptReadTheSamePrice(t *testing.T) {
	t.Parallel()
	var lines bytes.Buffer
	var want []consensus.Row
	for text, accepted := range rowTexts(t) {
		var row consensus.Row
		if !accepted || json.Unmarshal([]byte(text), &row) != nil {
			continue
		}
		if err := json.Compact(&lines, []byte(text)); err != nil {
			t.Fatal(err)
		}
		lines.WriteByte('\n')
		want = append(want, row)
	}
	for _, reader := range [][]string{
		{"jq", "-r", `"\(.network) \(.pair) \(.price)"`},
		{"node", "-e", `for (const l of require("fs").readFileSync(0, "utf8").trim().split("\n")) {
			const r = JSON.parse(l); console.log(r.network, r.pair, String(r.price)) }`},
	} {
		c := exec.CommandContext(t.Context(), reader[0], reader[1:]...)
		c.Stdin = bytes.NewReader(lines.Bytes())
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", reader[0], err, out)
		}
		read := strings.Split(strings.TrimSpace(string(out)), "\n")
		if len(read) != len(want) || len(want) < 5 {
			t.Fatalf("%s read %d of %d rows, want all and at least 5", reader[0], len(read), len(want))
		}
		for i, line := range read {
			words := strings.Fields(line)
			if p, err := price.Parse(words[2]); err != nil || p != want[i].Price || words[0] != want[i].Network ||
				words[1] != string(want[i].Pair) {
				t.Errorf("%s reads %q, want %s %s", reader[0], line, want[i].Pair, want[i].Price)
			}
		}
	}
}
