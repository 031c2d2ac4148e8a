package gossip_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/gossip"
)

func TestOnlyAllowedPeersMayHaveAPublicAddress(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		friendConfig, neighborConfig, protectedConfig := sim.host(1), sim.host(2), sim.host(3)
		friendConfig.Key = newKey(t)
		friendID := idOf(t, friendConfig.Key)
		neighborConfig.Listen = addrs("/ip4/10.0.0.2/udp/8000/quic-v1")
		var log logBuffer
		protectedConfig.Log = slog.New(slog.NewTextHandler(&log, nil))
		protectedConfig.AllowPublic = func(id peer.ID) bool { return id == friendID }

		protected := start(t, protectedConfig, gossip.Config{})
		friend, neighbor := start(t, friendConfig, protected.via()), start(t, neighborConfig, protected.via())
		eventually(t, "the allowed and the private peer connect", meshed(protected, friend, neighbor))
		outsider := start(t, sim.host(4), protected.via())
		advance(30 * time.Second) // the outsider keeps dialing

		if !disconnected(protected.host, outsider.host)() {
			t.Error("a peer at a public address is connected, want it refused")
		}
		_, err := gossip.Probe(t.Context(), protected.host, peer.AddrInfo{ID: outsider.host.ID(), Addrs: outsider.host.Addrs()}, "any")
		if !errors.Is(err, gossip.ErrPublicAddress) {
			t.Errorf("dialing a public address: got %v, want ErrPublicAddress", err)
		}
		if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "1.0.0.4") || !strings.Contains(text, "GP_SIGNERS") {
			t.Errorf("got the log %q, want one line with the outsider's address and the fix", text)
		}
	})
}
