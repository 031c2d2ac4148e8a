//go:build linux

package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
)

// version is a build of ./node against one revision of the product. Each version is a column of the table.
type version struct {
	name    string
	program string
}

// buildScript builds ./node to the path $1. It builds against commit $2, or against the checkout if $2 is empty.
// Both get the checkout's ./node, and so the same timer slack.
const buildScript = `set -eu
cd "$(dirname "$(go env GOMOD)")"
if [ -n "$2" ]; then
  command -v git >/dev/null || { echo 'git is missing; on Debian: apt-get install git'; exit 1; }
  git -c safe.directory='*' archive --output "$1.tar" --end-of-options "$2"
  mkdir -p "$1.source/test/cost"
  tar -x -f "$1.tar" -C "$1.source"
  rm -rf "$1.source/test/cost/node"
  cp -R test/cost/node "$1.source/test/cost"
  cd "$1.source"
fi
go build -buildvcs=false -o "$1" ./test/cost/node`

// buildVersions builds the commit given with -commit, if any, and then the checkout.
func (b *bench) buildVersions(ctx context.Context, dir string) error {
	if b.commit != "" {
		older := version{b.commit, filepath.Join(dir, "node-commit")}
		if err := b.build(ctx, older, b.commit); err != nil {
			return err
		}
	}
	return b.build(ctx, version{"this checkout", filepath.Join(dir, "node")}, "")
}

func (b *bench) build(ctx context.Context, v version, commit string) error {
	b.logf("building %s", v.name)
	out, err := exec.CommandContext(ctx, "sh", "-c", buildScript, "build", v.program, commit).CombinedOutput()
	if err != nil {
		return fmt.Errorf("build %s: %w\n%s", v.name, err, out)
	}
	b.versions = append(b.versions, v)
	return nil
}
