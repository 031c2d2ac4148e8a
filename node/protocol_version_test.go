package node_test

import (
	"context"
	"log/slog"
	"regexp"
	"slices"
	"testing"
	"time"

	libp2p "github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/skip"
)

// newerPeer runs a host that poses as a node with a newer protocol version.
func newerPeer(t *testing.T, key signing.Key) peer.AddrInfo {
	t.Helper()
	environment, err := gossip.IdentityKey(key.Secret())
	check(t, err)
	listen := []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")}
	h, err := gossip.NewHost(gossip.HostConfig{Key: environment, Listen: listen})
	check(t, err)
	t.Cleanup(func() { check(t, h.Close()) })
	h.SetStreamHandler("/gossip-price/3/main/kad/1.0.0", func(s libp2p.Stream) { _ = s.Reset() })
	return peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()}
}

// If the only peer is newer, both a node and a bootstrap node report the version as the cause, and not a setting.
func TestPeerWithNewerProtocolIsReported(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	key := forge.Keys(t, 1)[0]
	other := newerPeer(t, key)
	facts := regexp.MustCompile(regexp.QuoteMeta(key.Address().Short()) + `.*version 3.*version 2.*upgrade this node`)
	for _, bootstrap := range []bool{true, false} {
		cfg := processConfig(t.TempDir())
		cfg.Network, cfg.Bootstrap, cfg.BootstrapAddr = "main", bootstrap, []peer.AddrInfo{other}
		cfg.MinimumSignerCount = 2
		ctx, cancel := context.WithCancel(t.Context())
		var log logBuffer
		served := make(chan error, 1)
		parts := node.Parts{Log: slog.New(slog.NewTextHandler(&log, nil)), Now: time.Now}
		go func() { served <- node.Serve(ctx, cfg, parts, "test") }()
		client := api.NewClient(log.wait(t, `msg="HTTP server started" addr=([^ ]+)`))
		var response struct{ Checks []health.Check }
		reported := func(name string, field func(*health.Check) string) bool {
			return slices.ContainsFunc(response.Checks, func(c health.Check) bool {
				return c.Name == name && c.State != health.OK && facts.MatchString(field(&c))
			})
		}
		deadline := time.Now().Add(20 * time.Second)
		for !reported("versions_agree", func(c *health.Check) string { return c.Detail }) ||
			!reported("peers", func(c *health.Check) string { return c.Remedy }) {
			if time.Now().After(deadline) {
				t.Fatalf("bootstrap = %t: got checks %+v, want versions_agree and peers to report %q",
					bootstrap, response.Checks, facts)
			}
			<-time.After(50 * time.Millisecond)
			check(t, client.Get(ctx, "/v1/checks", nil, &response))
		}
		if !bootstrap {
			log.wait(t, `msg="network problem" .*kind=protocol detail="(`+facts.String()+`)"`)
		}
		cancel()
		check(t, <-served)
	}
}
