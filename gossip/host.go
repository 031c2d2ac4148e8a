package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/libp2p/go-libp2p/core/protocol"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/libp2p/go-libp2p/x/rate"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/prometheus/client_golang/prometheus"
)

const (
	// defaultMaxPeers is the number of connections above which some are closed. Up to that size a network is
	// a full mesh.
	defaultMaxPeers = 256
	// trimGrace is how long a new connection is safe from being closed for that reason.
	trimGrace = 30 * time.Second
	// trimPeriod is how often the connections are counted for that.
	trimPeriod = 30 * time.Second
	// rttPeriod is how often yamux measures a connection's round trip again. The result only tunes its
	// windows: a dead connection is found by the keep-alive, after 30 s of silence.
	rttPeriod = 10 * time.Minute

	// maxPerAddress bounds the connections of one IP address. It allows 1000 nodes behind the address, with
	// two connections each if both sides dial at once.
	maxPerAddress = 2048
	// maxConns bounds all connections.
	maxConns = 2 * maxPerAddress
	// maxHandshakes bounds the connections whose peer has not proven its identity yet. One address can't use
	// them all: it gets connBurst, plus connRate for the 15 s that a handshake may take.
	maxHandshakes = 2048
	connBurst     = 1024
	connRate      = 32 // a second
	// maxPeerConns bounds the connections with one peer. Both sides may dial at once, and old connections
	// take a while to end.
	maxPeerConns = 16
	// maxPeerStreams bounds the streams that one peer may open: ten times what identify, DHT and gossipsub
	// need.
	maxPeerStreams = 64
)

// HostConfig is what NewHost needs to make a host.
type HostConfig struct {
	// Key is the node's secp256k1 key; IdentityKey makes it.
	Key crypto.PrivKey
	// Listen are the addresses to listen on: TCP, or QUIC without a NetworkKey. One that begins with /ip6/::
	// may fail if the list has the same one with /ip4/0.0.0.0.
	Listen []multiaddr.Multiaddr
	// External, if set, is announced to peers instead of the listen addresses: the public addresses of a node
	// in a container or behind NAT.
	External []multiaddr.Multiaddr
	// NetworkKey makes the network private: 32 bytes without which not even the handshake succeeds. Nil
	// leaves it open.
	NetworkKey []byte
	// Allow reports whether a peer may connect. Other peers are not dialled, and are disconnected once the
	// handshake has proven their identity. It is called concurrently and must be quick. Nil allows each peer
	// with a secp256k1 identity. If the answer changes, Network.Run disconnects the peer within 5 s.
	Allow func(peer.ID) bool
	// MaxPeers is the number of connections above which some are closed; zero is 256. A bootstrap node needs
	// room for all nodes of its network.
	MaxPeers int
	// Metrics registers libp2p's metrics of connections and streams (libp2p_swarm_, libp2p_rcmgr_); nil
	// leaves them out.
	Metrics prometheus.Registerer
	// Options are applied last: simulated transports in tests.
	Options []libp2p.Option
}

// Host is a libp2p host that refuses banned peers. It dials a peer at the addresses that the peer itself
// announced. Addresses from the DHT may be wrong or hostile, so they are only a fallback.
type Host struct {
	host.Host
	gate  *gater // a pointer, so that Host stays comparable
	bans  bans
	peers *peerStore
}

// NewHost starts a libp2p host: TCP with noise and yamux, and QUIC if there is no network key. Relays, NAT
// traversal and address discovery are off: a node is where its operator says it is. It returns the library's
// error if it can't listen on one of the addresses. The caller closes the host.
func NewHost(cfg HostConfig) (*Host, error) {
	// libp2p treats an empty key as no key, so anybody could connect.
	if cfg.NetworkKey != nil && len(cfg.NetworkKey) != 32 {
		return nil, errors.New("start host: network key must have 32 bytes")
	}
	resources, err := newResourceManager(cfg.Metrics != nil)
	if err != nil {
		return nil, fmt.Errorf("start host: make resource manager: %w", err)
	}
	maxPeers := cmp.Or(cfg.MaxPeers, defaultMaxPeers)
	conns, err := connmgr.NewConnManager(maxPeers*3/4, maxPeers,
		connmgr.WithGracePeriod(trimGrace), connmgr.WithSilencePeriod(trimPeriod))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start host: make connection manager: %w", err), resources.Close())
	}
	bans := newBans()
	gate := &gater{allow: cfg.Allow, bans: bans}
	options := append(cfg.options(),
		libp2p.ConnectionGater(gate),
		libp2p.ResourceManager(resources),
		libp2p.ConnectionManager(conns),
	)
	h, err := libp2p.New(append(options, cfg.Options...)...)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start host: %w", err), conns.Close(), resources.Close())
	}
	if err := listen(h, cfg.Listen); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return &Host{Host: h, gate: gate, bans: bans, peers: newPeerStore()}, nil
}

// options returns the libp2p options that need no cleanup.
func (cfg HostConfig) options() []libp2p.Option {
	options := []libp2p.Option{
		libp2p.Identity(cfg.Key),
		libp2p.NoListenAddrs,
		libp2p.AddrsFactory(cfg.announced),
		libp2p.UserAgent("gossip-price"),
		// With reuse of ports, two nodes with the same port would share connections.
		libp2p.Transport(tcp.NewTCPTransport, tcp.DisableReuseport()),
		libp2p.Security(noise.ID, noise.New),
		libp2p.Muxer(yamux.ID, newMuxer()),
		libp2p.DisableRelay(),
		libp2p.DisableMetrics(), // the library would use the registry of the whole process
		libp2p.DisableIdentifyAddressDiscovery(),
		libp2p.ForceReachabilityPublic(), // no AutoNAT client
		libp2p.Ping(false),
		// Otherwise the host stops dialling over UDP or IPv6 after an hour without a peer.
		libp2p.UDPBlackHoleSuccessCounter(nil),
		libp2p.IPv6BlackHoleSuccessCounter(nil),
	}
	if cfg.Metrics != nil {
		rcmgr.MustRegisterWith(cfg.Metrics) // the resource manager updates its metrics itself
		metrics := swarm.NewMetricsTracer(swarm.WithRegisterer(cfg.Metrics))
		options = append(options, libp2p.SwarmOpts(swarm.WithMetricsTracer(metrics)))
	}
	if cfg.NetworkKey != nil {
		return append(options, libp2p.PrivateNetwork(pnet.PSK(cfg.NetworkKey)))
	}
	return append(options, libp2p.Transport(libp2pquic.NewTransport))
}

func newMuxer() *yamux.Transport {
	muxer := *yamux.DefaultTransport
	muxer.MeasureRTTInterval = rttPeriod
	return &muxer
}

// announced returns the addresses that peers get: the external ones if there are any, else the listen
// addresses.
func (cfg HostConfig) announced(listen []multiaddr.Multiaddr) []multiaddr.Multiaddr {
	if len(cfg.External) > 0 {
		return slices.Clone(cfg.External)
	}
	// On another machine a loopback address leads a peer to itself: announce it only if there is no other.
	if public := slices.DeleteFunc(slices.Clone(listen), manet.IsIPLoopback); len(public) > 0 {
		return public
	}
	return listen
}

// newResourceManager replaces the library's limits. Those allow eight connections and one new connection in
// five seconds for an IP address: too little for a cluster behind one address.
func newResourceManager(metrics bool) (network.ResourceManager, error) {
	limits := rcmgr.PartialLimitConfig{
		System:      rcmgr.ResourceLimits{Conns: maxConns},
		Transient:   rcmgr.ResourceLimits{Conns: maxHandshakes},
		PeerDefault: rcmgr.ResourceLimits{Conns: maxPeerConns, StreamsInbound: maxPeerStreams},
	}.Build(rcmgr.InfiniteLimits)
	perAddress := rate.Limit{RPS: connRate, Burst: connBurst}
	options := []rcmgr.Option{
		rcmgr.WithLimitPerSubnet(
			[]rcmgr.ConnLimitPerSubnet{{PrefixLength: 32, ConnCount: maxPerAddress}},
			[]rcmgr.ConnLimitPerSubnet{{PrefixLength: 56, ConnCount: maxPerAddress}},
		),
		rcmgr.WithConnRateLimiters(&rate.Limiter{
			NetworkPrefixLimits: []rate.PrefixLimit{ // no limit for the machine itself
				{Prefix: netip.MustParsePrefix("127.0.0.0/8")}, {Prefix: netip.MustParsePrefix("::1/128")},
			},
			SubnetRateLimiter: rate.SubnetLimiter{
				IPv4SubnetLimits: []rate.SubnetLimit{{PrefixLength: 32, Limit: perAddress}},
				IPv6SubnetLimits: []rate.SubnetLimit{{PrefixLength: 56, Limit: perAddress}},
				GracePeriod:      time.Minute,
			},
		}),
	}
	if !metrics {
		options = append(options, rcmgr.WithMetricsDisabled())
	}
	return rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(limits), options...)
}

// Connect makes sure that there is a connection to a peer. If the peer has announced addresses, they replace
// those of info. The DHT dials through this method too.
func (h *Host) Connect(ctx context.Context, info peer.AddrInfo) error {
	announced := h.peers.announced(info.ID)
	if announced != nil && h.Network().Connectedness(info.ID) != network.Connected {
		h.Peerstore().ClearAddrs(info.ID)
		info.Addrs = announced
	}
	return h.Host.Connect(ctx, info)
}

// NewStream opens a stream to a peer. Like the library it connects first if necessary, but with Host.Connect.
func (h *Host) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	if noDial, _ := network.GetNoDial(ctx); !noDial {
		if err := h.Connect(ctx, peer.AddrInfo{ID: id}); err != nil {
			return nil, err
		}
	}
	return h.Host.NewStream(ctx, id, protocols...)
}

// IdentityKey makes the libp2p identity of a node from the 32 bytes of its secp256k1 secret, which also signs
// its prices.
func IdentityKey(secret [32]byte) (crypto.PrivKey, error) {
	key, err := crypto.UnmarshalSecp256k1PrivateKey(secret[:])
	if err != nil {
		return nil, fmt.Errorf("read identity key: %w", err)
	}
	return key, nil
}

// PublicKey returns the 33 bytes of the compressed secp256k1 public key that a peer ID contains. It needs no
// network and takes tens of microseconds: cache the result. It returns an error for a key of another type,
// with which a node could never sign a price, and for an ID without a key.
func PublicKey(id peer.ID) ([]byte, error) {
	key, err := id.ExtractPublicKey()
	if err != nil {
		return nil, fmt.Errorf("read public key of %s: %w", id, err)
	}
	if key.Type() != crypto.Secp256k1 { // IDs contain Ed25519 keys too
		return nil, fmt.Errorf("read public key of %s: not a secp256k1 key", id)
	}
	return key.Raw()
}

// listen opens each address. libp2p.New would accept that only some of them work, and leak goroutines if none
// does.
func listen(h host.Host, addrs []multiaddr.Multiaddr) error {
	for _, addr := range addrs {
		err := h.Network().Listen(addr)
		if err != nil && !isOptional(addr, addrs) {
			return fmt.Errorf("listen on %s: %w", addr, err)
		}
	}
	return nil
}

// isOptional reports whether an address only adds IPv6 to another one. So one default fits all machines, also
// those whose kernel or sandbox has no IPv6.
func isOptional(addr multiaddr.Multiaddr, all []multiaddr.Multiaddr) bool {
	rest, isWildcard := strings.CutPrefix(addr.String(), "/ip6/::/")
	isTwin := func(other multiaddr.Multiaddr) bool { return other.String() == "/ip4/0.0.0.0/"+rest }
	return isWildcard && slices.ContainsFunc(all, isTwin)
}
