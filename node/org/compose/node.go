package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/config"
)

var errNotSetUp = errors.New("run 'docker compose up -d' once, without --no-deps")

// RunNode replaces this process with a node, once setup has created the files that the node needs.
func (v Volumes) RunNode(ctx context.Context, log io.Writer) error {
	cfg, err := config.LoadWithoutRoster()
	if err != nil {
		return err
	}
	if err := retry(ctx, log, errNotSetUp, func() error { return v.checkFiles(&cfg) }); err != nil {
		return err
	}
	if needsBootstrapAddr(&cfg) {
		address, err := os.ReadFile(v.bootstrapAddr())
		if err = errors.Join(err, os.Setenv("GP_BOOTSTRAPADDR", string(address))); err != nil {
			return err
		}
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec(program, os.Args[:1], os.Environ())
}

func needsBootstrapAddr(cfg *config.Config) bool {
	return !cfg.Bootstrap && len(cfg.BootstrapAddr) == 0
}

// checkFiles checks the generated files that the user's own settings don't replace.
func (v Volumes) checkFiles(cfg *config.Config) error {
	for _, file := range []struct {
		path   string
		needed bool
	}{
		{v.roster(), cfg.SignersFile == v.roster()},
		{v.bootstrapAddr(), needsBootstrapAddr(cfg)},
		{v.passfile("node"), strings.Contains(cfg.DatabaseURL, ":@")},
		{cfg.KeyPath(), cfg.PrivateKey.IsZero() && cfg.KeyFile == "" && cfg.RemoteKey == ""},
	} {
		if file.needed && !exists(file.path) {
			return fmt.Errorf("%s doesn't exist yet. If it doesn't appear, %w. A node that you added also needs "+
				"the volumes in docs/guides/compose.md", file.path, errNotSetUp)
		}
	}
	file, err := roster.Open(v.roster(), 0, time.Now()) // the node reports an invalid roster itself
	if err == nil && cfg.SignersFile == v.roster() && file.Current().CheckOverride(cfg.StatedQuorum()) != nil {
		return fmt.Errorf("the roster doesn't have the new quorum yet. If it doesn't get it, %w", errNotSetUp)
	}
	return nil
}
