package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/libp2p/go-libp2p/core/protocol"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/libp2p/go-libp2p/x/rate"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/prometheus/client_golang/prometheus"
)

const (
	// defaultMaxPeers is the connection count above which the connection manager starts trimming. A network
	// up to this size can be fully connected.
	defaultMaxPeers = 256
	// trimGrace is how long a new connection is protected from trimming.
	trimGrace = 30 * time.Second
	// trimPeriod is how often the connection manager checks whether to trim.
	trimPeriod = 30 * time.Second
	// rttPeriod is how often yamux measures a connection's round-trip time. It can be long because the result
	// only tunes window sizes. Dead connections are detected by the keep-alive, after 30 s of silence.
	rttPeriod = 10 * time.Minute
	// rescanTime outlasts libp2p's cache of the interface addresses, which expires after a minute.
	rescanTime = 70 * time.Second

	// maxPerAddress limits connections per IP address. It allows for 1,000 nodes behind one address, with two
	// connections each when both sides dial simultaneously.
	maxPerAddress = 2048
	// maxConns limits the total number of connections.
	maxConns = 2 * maxPerAddress
	// maxHandshakes limits connections that are not authenticated yet. A single address cannot exhaust it: in
	// the 15 s that a handshake may take, an address can open only connBurst + 15*connRate connections.
	maxHandshakes = 2048
	connBurst     = 1024
	connRate      = 32 // per second
	// maxPeerConns limits connections per peer. Both sides may dial simultaneously, and stale connections
	// take a while to close.
	maxPeerConns = 16
	// maxPeerStreams limits inbound streams per peer. It is ten times what identify, the DHT and gossipsub
	// need.
	maxPeerStreams = 64
)

// HostConfig configures NewHost.
type HostConfig struct {
	// Key is the node's secp256k1 key, as returned by IdentityKey. Any other implementation is treated as a
	// remote key: it signs at startup and when the host's addresses change, but never for a connection.
	Key crypto.PrivKey
	// Listen lists the addresses to listen on. TCP is always supported, and QUIC only without a NetworkKey.
	// Failure to listen on an /ip6/:: address is ignored if the list also has its /ip4/0.0.0.0 equivalent.
	Listen []multiaddr.Multiaddr
	// External, if set, is announced to peers instead of the listen addresses. Use it for the public
	// addresses of a node in a container or behind NAT.
	External []multiaddr.Multiaddr
	// NetworkKey is a 32-byte pre-shared key that makes the network private: peers without it cannot complete
	// the handshake. If it is nil, no key is required.
	NetworkKey []byte
	// Allow reports whether a peer may connect. Other peers are never dialed, and are disconnected as soon as
	// the handshake identifies them. Allow is called concurrently and must be fast. If it is nil, every peer
	// with a secp256k1 identity is allowed. If a connected peer stops being allowed, Network.Run disconnects
	// it within 5 s.
	Allow func(peer.ID) bool
	// AllowPublic reports whether a peer may use an address that is neither loopback nor private, in either direction.
	// If it is nil, every peer may.
	AllowPublic func(peer.ID) bool
	// Log, if set, is told about the peers that AllowPublic refuses.
	Log *slog.Logger
	// MaxPeers is the connection count above which connections are trimmed. The default is 256. A bootstrap
	// node needs room for every node in its network.
	MaxPeers int
	// Metrics, if set, is where libp2p's connection and stream metrics (libp2p_swarm_*, libp2p_rcmgr_*) are
	// registered.
	Metrics prometheus.Registerer
	// Options are applied last. Tests use them to install simulated transports.
	Options []libp2p.Option
}

// Host is a libp2p host that blocks banned peers. It dials a peer at the addresses that the peer itself
// announced. Addresses from the DHT may be wrong or malicious, so they are only a fallback.
type Host struct {
	host.Host
	gate  *gater
	bans  bans
	peers *peerStore

	rescanUntil atomic.Int64 // Unix seconds; see listenAddrs

	// See watchRecords.
	records    *lru.Cache[peer.ID, []byte]
	identified event.Subscription
	watching   sync.WaitGroup
}

// NewHost starts a libp2p host that uses TCP with Noise and yamux, plus QUIC if there is no network key.
// Circuit relays, NAT traversal and address discovery are disabled, so the operator must configure reachable
// addresses. NewHost returns libp2p's error if it cannot listen on an address. The caller must close the
// host.
func NewHost(cfg HostConfig) (*Host, error) {
	// libp2p treats an empty key as no key, which would let anyone connect.
	if cfg.NetworkKey != nil && len(cfg.NetworkKey) != 32 {
		return nil, errors.New("start host: network key must be 32 bytes")
	}
	identity, err := identityOption(cfg.Key)
	if err != nil {
		return nil, fmt.Errorf("start host: %w", err)
	}
	resources, err := newResourceManager(cfg.Metrics != nil)
	if err != nil {
		return nil, fmt.Errorf("start host: create resource manager: %w", err)
	}
	maxPeers := cmp.Or(cfg.MaxPeers, defaultMaxPeers)
	conns, err := connmgr.NewConnManager(maxPeers*3/4, maxPeers,
		connmgr.WithGracePeriod(trimGrace), connmgr.WithSilencePeriod(trimPeriod))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start host: create connection manager: %w", err), resources.Close())
	}
	bans := newBans()
	gate := newGater(cfg, bans)
	h := &Host{gate: gate, bans: bans, peers: newPeerStore()}
	announce := func(cached []multiaddr.Multiaddr) []multiaddr.Multiaddr { return cfg.announced(h.listenAddrs(cached)) }
	options := append(cfg.options(),
		identity,
		libp2p.AddrsFactory(announce),
		libp2p.ConnectionGater(gate),
		libp2p.ResourceManager(resources),
		libp2p.ConnectionManager(conns),
	)
	h.Host, err = libp2p.New(append(options, cfg.Options...)...)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start host: %w", err), conns.Close(), resources.Close())
	}
	if err := h.watchRecords(); err != nil {
		return nil, errors.Join(err, h.Host.Close())
	}
	if err := listen(h, cfg.Listen); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

// Close closes the host and its connections.
func (h *Host) Close() error {
	defer h.watching.Wait()
	return errors.Join(h.identified.Close(), h.Host.Close())
}

// listenAddrs returns the listen addresses with wildcards expanded, given libp2p's cached list. For a while
// after a peer connects or disconnects, it reads the interfaces instead, because the cause may be that this
// machine's address changed.
func (h *Host) listenAddrs(cached []multiaddr.Multiaddr) []multiaddr.Multiaddr {
	if time.Now().Unix() >= h.rescanUntil.Load() {
		return cached
	}
	current, err := manet.ResolveUnspecifiedAddresses(h.Network().ListenAddresses(), nil)
	if err != nil {
		return cached
	}
	return current
}

// options returns the libp2p options that need no cleanup.
func (cfg HostConfig) options() []libp2p.Option {
	muxer := *yamux.DefaultTransport
	muxer.MeasureRTTInterval = rttPeriod
	options := []libp2p.Option{
		libp2p.NoListenAddrs,
		libp2p.UserAgent("gossip-price"),
		// With SO_REUSEPORT, two nodes configured with the same port would split its incoming connections.
		libp2p.Transport(tcp.NewTCPTransport, tcp.DisableReuseport()),
		libp2p.Muxer(yamux.ID, &muxer),
		libp2p.DisableRelay(),
		libp2p.DisableMetrics(), // libp2p would use the global Prometheus registry
		libp2p.DisableIdentifyAddressDiscovery(),
		libp2p.ForceReachabilityPublic(), // no AutoNAT client
		libp2p.Ping(false),
		// Black hole detection would stop the host from dialing over UDP or IPv6 after an hour without peers.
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

// announced returns the addresses to announce to peers: the external addresses if any are configured,
// otherwise the listen addresses.
func (cfg HostConfig) announced(listen []multiaddr.Multiaddr) []multiaddr.Multiaddr {
	if len(cfg.External) > 0 {
		return slices.Clone(cfg.External)
	}
	// A remote peer that dials a loopback address reaches itself, so announce loopback only as a last resort.
	if public := slices.DeleteFunc(slices.Clone(listen), manet.IsIPLoopback); len(public) > 0 {
		return public
	}
	return listen
}

// newResourceManager replaces libp2p's default limits of eight connections per IP address and one new
// connection every five seconds, which are too low for a cluster behind one address.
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
			NetworkPrefixLimits: []rate.PrefixLimit{ // no limit for loopback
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

// Connect ensures that the host is connected to a peer. If the peer has announced its own addresses, they are
// used instead of info.Addrs. The DHT also dials through this method.
func (h *Host) Connect(ctx context.Context, info peer.AddrInfo) error {
	if announced := h.peers.announced(info.ID); announced != nil {
		return h.connectOnly(ctx, peer.AddrInfo{ID: info.ID, Addrs: announced})
	}
	return h.Host.Connect(ctx, info)
}

// connectOnly dials no addresses but those in info.
func (h *Host) connectOnly(ctx context.Context, info peer.AddrInfo) error {
	if h.Network().Connectedness(info.ID) != network.Connected {
		h.Peerstore().ClearAddrs(info.ID)
	}
	return h.Host.Connect(ctx, info)
}

// NewStream opens a stream to a peer, connecting first with Host.Connect if necessary.
func (h *Host) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	if noDial, _ := network.GetNoDial(ctx); !noDial {
		if err := h.Connect(ctx, peer.AddrInfo{ID: id}); err != nil {
			return nil, err
		}
	}
	return h.Host.NewStream(ctx, id, protocols...)
}

// listen listens on every address. libp2p.New is not used for this because it tolerates partial failure, and
// leaks goroutines if every address fails.
func listen(h host.Host, addrs []multiaddr.Multiaddr) error {
	for _, addr := range addrs {
		err := h.Network().Listen(addr)
		if err != nil && !isOptional(addr, addrs) {
			return fmt.Errorf("listen on %s: %w", addr, err)
		}
	}
	return nil
}

// isOptional reports whether addr is the IPv6 wildcard counterpart of an IPv4 wildcard address in all.
// Allowing such an address to fail lets the default configuration work on machines and sandboxes without
// IPv6.
func isOptional(addr multiaddr.Multiaddr, all []multiaddr.Multiaddr) bool {
	rest, isWildcard := strings.CutPrefix(addr.String(), "/ip6/::/")
	isTwin := func(other multiaddr.Multiaddr) bool { return other.String() == "/ip4/0.0.0.0/"+rest }
	return isWildcard && slices.ContainsFunc(all, isTwin)
}
