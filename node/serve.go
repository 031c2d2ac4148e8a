package node

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/api"
)

// Serve runs a gossip node, or a bootstrap node if cfg.Bootstrap is set, along with its HTTP server, until
// ctx is canceled. The server starts before the node and stops after it. Serve returns nil after a clean
// shutdown.
func Serve(ctx context.Context, cfg config.Config, parts Parts, version string) error {
	parts.Log.Info("settings loaded", cfg.LogAttr())
	server, err := api.Listen(ctx, api.Options{
		Addr:        cfg.APIAddr,
		Version:     version,
		Log:         parts.Log,
		Origins:     cfg.APIOrigins,
		MetricsAddr: cfg.MetricsAddr,
	})
	if err != nil {
		return err
	}
	parts.Metrics = server.Metrics()
	parts.Version = version
	parts.Log.Info("HTTP server started", "addr", server.Addr(), "version", version)
	if cfg.MetricsAddr != "" {
		parts.Log.Info("metrics server started", "metrics_addr", server.MetricsAddr())
	}

	// If either the node or the server exits, stop the other.
	nodeCtx, stopNode := context.WithCancel(ctx)
	serverCtx, stopServer := context.WithCancel(context.WithoutCancel(ctx))
	var both errgroup.Group
	both.Go(func() error {
		defer stopNode()
		return server.Run(serverCtx)
	})
	both.Go(func() error {
		defer stopServer()
		return runNode(nodeCtx, cfg, parts, server)
	})
	return both.Wait()
}

// runnable is a Node or a Bootstrap.
type runnable interface {
	api.Checker
	Run(ctx context.Context) error
}

func runNode(ctx context.Context, cfg config.Config, parts Parts, server *api.Server) (err error) {
	var n runnable
	if cfg.Bootstrap {
		n, err = NewBootstrap(cfg, parts)
	} else {
		n, err = New(ctx, cfg, parts)
	}
	if err != nil && ctx.Err() != nil {
		return nil //nolint:nilerr // canceled during startup; the constructor has already cleaned up
	}
	if err != nil {
		return err
	}
	server.Attach(n)
	return n.Run(ctx)
}
