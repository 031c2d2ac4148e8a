package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

const unknownVersion = "(devel)"

// stamped is set with -ldflags when building container images.
var stamped string

// untagged matches the versions that Go and git give to an untagged commit, such as
// v0.0.0-20261223200510-73181fc45b0a and v1.2.3-4-g73181fc45b0a.
var untagged = regexp.MustCompile(`^v.+[-.](?:\d{14}-|\d+-g)([0-9a-f]{12})(\+dirty)?$`)

// version returns the commit's tag (v1.2.3), or else the first 12 hex digits of its hash. "+dirty" marks
// uncommitted changes. All builds of a commit must report the same version, because mixed versions in a
// network raise an alert.
func version() string {
	if stamped != "" {
		return stamped
	}
	info, ok := debug.ReadBuildInfo()
	if ok && info.Main.Version != "" && info.Main.Version != unknownVersion {
		return shorten(info.Main.Version)
	}
	if _, file, _, ok := runtime.Caller(0); ok && startedByGoRun() {
		return checkoutVersion(filepath.Dir(file))
	}
	return unknownVersion
}

func shorten(version string) string { return untagged.ReplaceAllString(version, "$1$2") }

// startedByGoRun reports whether the binary was built by `go run`. Any other binary may be older than the
// checkout.
func startedByGoRun() bool {
	path, err := os.Executable()
	return err == nil && strings.Contains(path, "go-build") && filepath.Base(path) == "gossip-price"
}

// gitTimeout limits the call to git, which is only made under `go run`.
const gitTimeout = 5 * time.Second

// checkoutVersion gets the version of the checkout in dir from git, because `go run` does not embed it.
func checkoutVersion(dir string) string {
	ctx, cancel := context.WithTimeout(context.Background(), gitTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "git", "-C", dir, "describe", "--always", "--tags",
		"--match=v[01].*.*", "--abbrev=12", "--dirty=+dirty").Output()
	if err != nil {
		return unknownVersion
	}
	return shorten(strings.TrimSpace(string(out)))
}

func (p *program) versionCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Long:  "Print the version of gossip-price, the Go version, and the platform.",
		Args:  cobra.NoArgs,
	}
	asJSON := c.Flags().Bool("json", false, "print as JSON")
	c.RunE = func(*cobra.Command, []string) error {
		if *asJSON {
			return json.NewEncoder(p.Stdout).Encode(map[string]string{
				"version": p.Version, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH,
			})
		}
		_, err := fmt.Fprintln(p.Stdout, "gossip-price", p.Version, runtime.Version(), runtime.GOOS+"/"+runtime.GOARCH)
		return err
	}
	return c
}
