// Package released keeps what the first release left behind: files, rows, answers and messages that each
// later version has to open, verify and serve. It also builds that release, to run it beside today's program.
package released

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// Commit is the first release.
const Commit = "64e38eb"

// Build builds the program of the first release from git, and returns its path.
func Build(t testing.TB) string {
	t.Helper()
	folder := t.TempDir()
	program := filepath.Join(folder, "gossip-price-"+Commit)
	const script = `set -eu
git() { command git -c safe.directory='*' "$@"; } # root in a container has the checkout of another user
cd "$(git rev-parse --show-toplevel)"
git archive --prefix=source/ "$1" | tar -x -C "$2"
cd "$2/source"
go build -buildvcs=false -o "$3" ./cmd/gossip-price`
	out, err := exec.CommandContext(t.Context(), "sh", "-c", script, "build", Commit, folder, program).CombinedOutput()
	if err != nil {
		t.Fatalf("build %s (a shallow clone lacks it: git fetch --unshallow): %v\n%s", Commit, err, out)
	}
	return program
}
