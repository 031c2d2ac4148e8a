package gossip

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"golang.org/x/time/rate"
)

// ErrPublicAddress means that HostConfig.AllowPublic refused a peer's address.
var ErrPublicAddress = errors.New("without a roster, any peer could sign prices, so this node talks only to loopback and " +
	"private addresses: set GP_SIGNERS on every node, or else GP_NETWORKKEY or GP_ALLOWEDPEERS")

// refusalLogPeriod is the minimum interval between log records about refused addresses, which outsiders can cause.
const refusalLogPeriod = time.Minute

// gater blocks connections to and from peers that are banned or not allowed.
type gater struct {
	allow       func(peer.ID) bool // nil allows any secp256k1 identity
	allowPublic func(peer.ID) bool // nil allows any address
	bans        bans
	log         *slog.Logger
	refusals    rate.Sometimes
}

func newGater(cfg HostConfig, bans bans) *gater {
	return &gater{
		allow:       cfg.Allow,
		allowPublic: cfg.AllowPublic,
		bans:        bans,
		log:         cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)),
		refusals:    rate.Sometimes{Interval: refusalLogPeriod},
	}
}

// InterceptPeerDial applies to every dial, including the DHT's.
func (g *gater) InterceptPeerDial(id peer.ID) bool { return g.allowed(id) }

// InterceptAddrDial is called for each of a peer's addresses, after host names have been resolved. It logs nothing,
// because the peer may have a private address too.
func (g *gater) InterceptAddrDial(id peer.ID, addr multiaddr.Multiaddr) bool {
	return g.allowedAt(id, addr)
}

// InterceptAccept accepts every connection, because the peer's identity is not known until the handshake.
func (*gater) InterceptAccept(network.ConnMultiaddrs) bool { return true }

// InterceptSecured is called once the handshake has authenticated the peer, before any application protocol
// runs.
func (g *gater) InterceptSecured(_ network.Direction, id peer.ID, conn network.ConnMultiaddrs) bool {
	if addr := conn.RemoteMultiaddr(); !g.allowedAt(id, addr) {
		g.refusals.Do(func() {
			g.log.Warn("refused a peer at a public address", "peer", id, "addr", addr.String(), "reason", ErrPublicAddress)
		})
		return false
	}
	return g.allowed(id)
}

func (*gater) InterceptUpgraded(network.Conn) (bool, control.DisconnectReason) { return true, 0 }

func (g *gater) allowed(id peer.ID) bool {
	if g.bans.has(id, time.Now()) {
		return false
	}
	if _, err := PublicKey(id); err != nil {
		return false
	}
	return g.allow == nil || g.allow(id)
}

func (g *gater) allowedAt(id peer.ID, addr multiaddr.Multiaddr) bool {
	return g.allowPublic == nil || manet.IsPrivateAddr(addr) || g.allowPublic(id)
}
