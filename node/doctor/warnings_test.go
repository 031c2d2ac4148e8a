package doctor_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
)

// A node and a bootstrap node start with an address that has no port. Doctor and the log both report it.
func TestIgnoredSettingIsReported(t *testing.T) {
	const warning = "GP_BOOTSTRAPADDR: skipping"
	good := validConfig(t)
	usable, err := peer.AddrInfoToP2pAddrs(&good.BootstrapAddr[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GP_BOOTSTRAPADDR", "/ip4/127.0.0.1/p2p/"+good.BootstrapAddr[0].ID.String()+","+usable[0].String())
	t.Setenv("GP_CONNECTIONADDR", "/ip4/127.0.0.1/tcp/0")
	t.Setenv("GP_APIADDR", good.APIAddr)
	t.Setenv("GP_PRICEURL", good.PriceURL)
	t.Setenv("GP_DATADIR", good.DataDir)
	cfg, err := config.Load()
	if err != nil {
		t.Fatal(err)
	}
	cfg.PrivateKey = good.PrivateKey

	checks := run(t, cfg)
	if c := checks["settings"]; c.State != health.Warning || !strings.Contains(c.Detail, warning) {
		t.Errorf("got %+v, want a warning with %q", c, warning)
	}
	if c := checks["bootstrap"]; c.State != health.OK {
		t.Errorf("got %+v, want ok because the other address is usable", c)
	}

	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	for _, cfg.Bootstrap = range []bool{false, true} {
		var log strings.Builder
		parts := node.Parts{Log: slog.New(slog.NewTextHandler(&log, nil)), Now: time.Now}
		if err := node.Serve(stopped, cfg, parts, "test"); err != nil {
			t.Errorf("Serve = %v, want nil", err)
		}
		if strings.Count(log.String(), `level=WARN msg="setting ignored" detail="`+warning) != 1 {
			t.Errorf("bootstrap = %t: want one warning with %q, got the log:\n%s", cfg.Bootstrap, warning, &log)
		}
	}
}
