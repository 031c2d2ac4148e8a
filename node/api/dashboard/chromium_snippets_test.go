//go:build slow

package dashboard_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/node/internal/shell"
)

// snippet is a code block on a page: a file to save, or else commands to run.
type snippet struct{ File, Text string }

const snippets = `[...document.querySelectorAll('pre')].map(e => ({ File: e.dataset.file ?? '', Text: e.textContent }))`

// testSnippets follows every instruction on the pages, from a checkout that has never been built.
func testSnippets(t *testing.T, b *browser, d *devnet) {
	t.Helper()
	home, checkout := t.TempDir(), t.TempDir()
	root, err := filepath.Abs("../../..")
	check(t, err)
	const needed = "deploy/typescript go.mod go.sum consensus global node"
	runScript(t, d, root, "tar -c --exclude node_modules --exclude dist "+needed+" | tar -xC "+shell.Quote(checkout))
	localize := strings.NewReplacer("~/", shell.Quote(home)+"/") // to leave the real home directory alone

	var output strings.Builder
	for _, s := range evaluate[[]snippet](t, b, snippets) {
		if s.File == "" {
			fmt.Fprintln(&output, runScript(t, d, checkout, localize.Replace(s.Text)))
		} else {
			check(t, os.WriteFile(filepath.Join(home, "price-demo", s.File), []byte(s.Text), 0o600))
		}
	}
	if want := `(?ms)"price": ?"2500\.25".*^2500\.25$.*^2500\.25$`; !regexp.MustCompile(want).MatchString(output.String()) {
		t.Errorf("got %s, want the price from curl, Go and TypeScript", &output)
	}

	b.visit(t, evaluate[string](t, b, `document.querySelector('#price a[href*="price="]').href`), 1280, "light")
	download := evaluate[[]string](t, b, `(a => [a.download, a.href])(document.querySelector('a[download]'))`)
	check(t, os.WriteFile(filepath.Join(home, download[0]), []byte(fetch(t, download[1])), 0o600))
	output.Reset()
	for _, s := range evaluate[[]snippet](t, b, snippets) {
		output.WriteString(runScript(t, d, home, s.Text))
	}
	if want := "1 checked, 1 ok, 0 failed (quorum 4)"; !strings.Contains(output.String(), want) {
		t.Errorf("verify printed %s, want %q", &output, want)
	}

	b.visit(t, d.url()+"api", 1280, "light")
	const examples = `[...document.querySelectorAll('section[id] a')].map(a => a.href).filter(url => !url.includes('stream'))`
	for _, url := range evaluate[[]string](t, b, examples) {
		fetch(t, url)
	}
}

// runScript runs each line of a script in one shell, with the devnet's program on PATH, and stops at the first failure.
func runScript(t *testing.T, d *devnet, dir, script string) string {
	t.Helper()
	// sh -e would ignore a failure before &&.
	command := exec.CommandContext(t.Context(), "sh", "-c", strings.ReplaceAll(script, "\n", " &&\n"))
	command.Dir = dir
	command.Env = append(command.Environ(), "PATH="+filepath.Dir(d.program)+":"+os.Getenv("PATH"))
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s\nfailed with %v:\n%s", script, err, output)
	}
	return string(output)
}
