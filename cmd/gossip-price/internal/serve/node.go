// Package serve implements the commands that run until they are stopped: a node, devnet, relay and
// replay-prices. It only parses flags and settings, and may use any library package for the rest.
package serve

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node"
)

// Node runs a gossip node or a bootstrap node until ctx is canceled.
func Node(ctx context.Context, env *cli.Env) error {
	signal.Ignore(syscall.SIGPIPE) // keep running if the log consumer exits
	cfg, err := config.Load()
	if err != nil {
		return err
	}
	if isPipe(cfg.KeyFile) || isPipe(cfg.KeyPasswordFile) { // a signal can't interrupt the node's own wait
		if cfg.PrivateKey, err = signing.OpenKey(ctx, cfg.KeyPath(), cfg.KeyPasswordFile); err != nil {
			return err
		}
	}
	log := env.Logger(cfg.LogLevel, cfg.LogFormat)
	gossip.RouteLogs(log.Handler())
	cfg.WarnOfShortRounds(log)
	return node.Serve(ctx, cfg, node.Parts{Log: log, Now: time.Now}, env.Version)
}

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}
