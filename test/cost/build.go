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

// baseline is the release that -baseline compares the checkout with.
const baseline = "4d813ca"

// buildScript builds ./node to the path $1. It builds against commit $2, or against the checkout if $2 is empty.
// Both get the checkout's main.go, and so the same settings and prices.
const buildScript = `set -eu
cd "$(dirname "$(go env GOMOD)")"
source=$PWD
[ -z "$2" ] || source=$(scripts/checkout.sh "$2")
printf '{"Replace": {"test/cost/node/main.go": "%s"}}' "$PWD/test/cost/node/main.go" >"$1.json"
go build -C "$source" -buildvcs=false -overlay "$1.json" -o "$1" ./test/cost/node`

// buildVersions builds the baseline if -baseline is set, and then the checkout.
func (b *bench) buildVersions(ctx context.Context, dir string) error {
	if b.baseline {
		if err := b.build(ctx, version{baseline, filepath.Join(dir, "node-baseline")}, baseline); err != nil {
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
