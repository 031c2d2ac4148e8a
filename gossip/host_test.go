package gossip_test

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"

	"github.com/gossip-price/gossip-price/gossip"
)

// cuttingMuxer closes its first connections after the handshake, before the listener accepts them. A bad link
// hits that moment only occasionally.
type cuttingMuxer struct{ remaining atomic.Int32 }

func (m *cuttingMuxer) NewConn(c net.Conn, isServer bool, scope network.PeerScope) (network.MuxedConn, error) {
	conn, err := yamux.DefaultTransport.NewConn(c, isServer, scope)
	if err == nil && m.remaining.Add(-1) >= 0 {
		_ = conn.Close()
	}
	return conn, err
}

// If closed connections still counted toward a peer's limit, a bad link would eventually lock the peer out.
func TestPeerConnectsAfterManyCutConnections(t *testing.T) {
	t.Parallel()
	muxer := new(cuttingMuxer)
	muxer.remaining.Store(20) // a peer may have 16 connections
	replaceMuxer := func(cfg *libp2p.Config) error {
		cfg.Muxers[0].Muxer = muxer
		return nil
	}
	listener := newHost(t, gossip.HostConfig{Listen: loopback(), Options: []libp2p.Option{replaceMuxer}})
	dialer := newHost(t, gossip.HostConfig{})
	noBackoff := network.WithForceDirectDial(t.Context(), "redial")
	eventually(t, "a connection after 20 that were cut", func() bool {
		err := dialer.Connect(noBackoff, peer.AddrInfo{ID: listener.ID(), Addrs: listener.Addrs()})
		return err == nil && listener.Network().Connectedness(dialer.ID()) == network.Connected
	})
}
