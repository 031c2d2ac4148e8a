//go:build slow

package docs_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/crises"
)

// generatedFile checks a whole file. With UPDATE_DOCS=1 it rewrites the file instead.
func generatedFile(t *testing.T, file, want string) {
	t.Helper()
	if os.Getenv("UPDATE_DOCS") != "" {
		if err := os.WriteFile(root+file, []byte(want), 0o644); err != nil { //nolint:gosec // a document
			t.Fatal(err)
		}
	} else if read(t, file) != want {
		t.Errorf("%s is out of date; run UPDATE_DOCS=1 go test -tags slow -run BacktestGuide ./test/docs", file)
	}
}

// The example recording is generated, and the guide's output and the README's chart come from the guide's commands.
func TestBacktestGuideIsUpToDate(t *testing.T) {
	t.Parallel()
	crash, start := crises.Crash(1, time.Hour), time.Date(2026, time.January, 1, 12, 0, 0, 0, time.UTC)
	var recording strings.Builder
	recording.WriteString("time,kraken,bitstamp,cryptocom,bitfinex,coinbase,binance,okx\n")
	for i := 0; i < len(crash.Samples); i += 3 {
		recording.WriteString(start.Add(time.Duration(i) * crash.Step).Format(time.RFC3339))
		for _, p := range crash.Samples[i] {
			fmt.Fprintf(&recording, ",%.2f", p)
		}
		recording.WriteByte('\n')
	}
	generatedFile(t, "docs/examples/crash.csv", recording.String())

	dir := t.TempDir()
	commands := strings.ReplaceAll(blocks(read(t, "docs/guides/backtest.md"))[0], "gossip-price ", `"$0" `)
	shell := exec.CommandContext(t.Context(), "sh", "-ec", `ln -s "$PWD/docs" ~; cd; `+commands, cluster.Build(t))
	shell.Dir, shell.Env, shell.Stderr = root, []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH")}, t.Output()
	output, runErr := shell.Output()
	chart, readErr := os.ReadFile(filepath.Join(dir, "crash.svg"))
	if err := errors.Join(runErr, readErr); err != nil {
		t.Fatal(err)
	}
	_, report, _ := strings.Cut(string(output), "\nETH-USD from ")
	summary, _, _ := strings.Cut(report, "\nWith ")
	section(t, "backtest", "```text\nETH-USD from "+summary+"```\n")
	generatedFile(t, "docs/backtest.svg", string(chart))
}
