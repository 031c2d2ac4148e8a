// Package gossip transports opaque messages between the nodes of one network. It may use libp2p, but nothing that
// knows about prices, signer addresses or the roster.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
//
// To use it, call NewHost, New and Network.Run. After Run returns, call Network.Close and then close the
// host.
//
// To read the code, start with topic.go, which follows a message from Publish to a peer's Validator, and
// requests.go, which follows a request to its response. connections.go contains the loop that keeps peers
// connected. An incoming message passes through admitRPC, which enforces bans and rate limits, and then
// validate, which decides whether gossipsub forwards it. Each request uses its own stream.
//
// A peer is in the network if it is connected, supports the network's protocols and is not banned. That
// includes bootstrap nodes. This package has no roster, and its internals call any such peer a member.
package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	dht "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/gossip-price/gossip-price/global"
)

// sendGrace is how long Close waits after the last Publish, because closing discards unsent messages.
const sendGrace = 500 * time.Millisecond

// Config describes the network that New joins.
type Config struct {
	// Network is the name of the network. It is part of the protocol IDs, which keeps networks separate.
	Network string
	// Bootstrap lists the nodes to join through. They are redialed indefinitely, and may include this host.
	Bootstrap []peer.AddrInfo
	// Known lists peers from previous runs. They are dialed at startup and retried until they have been
	// unreachable for 30 days.
	Known []peer.AddrInfo
	// Static disables the DHT, so only Bootstrap and Known are dialed. It is meant for simulations that are
	// too large to run a DHT on every node.
	Static bool
	// Nodes is the expected number of nodes on the topics, or zero if unknown. It is not a limit: it only
	// tunes gossipsub's meshes. Leave it zero if strangers can connect.
	Nodes int
	// Topics lists the gossip topics. A node with no topics is a bootstrap node: it does not run gossipsub,
	// and only helps other nodes discover each other.
	Topics []TopicConfig
	// Serve lists the request-response protocols that this node serves and can call on its peers.
	Serve []ServeConfig
	// Log receives connection and ban events. If it is nil, they are discarded.
	Log *slog.Logger
}

// Network is a host's participation in one network: discovery, topics and requests. It is safe for concurrent
// use.
type Network struct {
	// These fields do not change after New.
	name           string
	host           *Host
	log            *slog.Logger
	dhtProtocol    protocol.ID
	gossipProtocol protocol.ID
	locateProtocol string
	dht            *dht.IpfsDHT           // nil if discovery is disabled
	topics         map[string]*Topic      // by name
	services       map[string]ServeConfig // by protocol
	cancel         context.CancelFunc     // stops gossipsub and the running Handlers

	// Each of these has its own lock.
	limiter *limiter
	stats   *stats
	foreign *foreignPeers

	serving     chan struct{} // semaphore for requests being served; capacity maxServing
	changed     chan struct{} // wakes Run after a dial, a disconnect or a ban; capacity 1
	mustSearch  atomic.Bool   // Search was called since Run's last iteration
	lastPublish atomic.Int64  // Unix nanoseconds
	lastForward atomic.Int64  // Unix nanoseconds

	// running is read-locked during each Validator, Handler and Publish call. Close locks it permanently.
	running   sync.RWMutex
	leaveOnce func() error
}

// New joins the host to a network and starts serving its DHT, topics and requests. No peers are dialed until
// Network.Run is called. The caller must call Network.Close before closing the host.
//
// In a synctest bubble, call synctest.Wait between NewHost and New. The host subscribes to its own events in
// a goroutine, and gossipsub must start after that.
func New(h *Host, cfg Config) (*Network, error) {
	prefix := protocol.ID(global.DHTPrefix(cfg.Network))
	ctx, cancel := context.WithCancel(context.Background())
	n := &Network{
		name:           cfg.Network,
		host:           h,
		log:            cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)),
		dhtProtocol:    prefix + dhtSuffix,
		gossipProtocol: prefix + gossipSuffix,
		locateProtocol: string(prefix) + locateSuffix,
		services:       map[string]ServeConfig{},
		cancel:         cancel,
		limiter:        newLimiter(cfg.Topics),
		stats:          newStats(cfg.Topics),
		foreign:        newForeignPeers(),
		serving:        make(chan struct{}, maxServing),
		changed:        make(chan struct{}, 1),
	}
	n.leaveOnce = sync.OnceValue(n.leave)
	for _, service := range slices.Concat(cfg.Serve, []ServeConfig{n.locateService()}) {
		n.services[service.Protocol] = service
	}

	// The DHT and gossipsub call back into n, so they can only start once it exists.
	var dhtErr, topicsErr error
	if !cfg.Static {
		n.dht, dhtErr = n.startDHT(prefix)
	}
	n.topics, topicsErr = n.joinTopics(ctx, cfg)
	if err := errors.Join(dhtErr, topicsErr); err != nil {
		return nil, errors.Join(fmt.Errorf("join network %s: %w", cfg.Network, err), n.Close())
	}
	n.serveRequests(ctx)

	for i, info := range slices.Concat(cfg.Bootstrap, cfg.Known) {
		isBootstrap := i < len(cfg.Bootstrap)
		if info.ID != h.ID() {
			h.peers.add(info, isBootstrap)
		}
	}
	return n, nil
}

// Peers returns the connected peers that are in the network, including bootstrap nodes, in unspecified order.
// Each entry has up to 32 of the addresses that the peer announces.
func (n *Network) Peers() []peer.AddrInfo {
	var members []peer.AddrInfo
	for _, id := range n.host.Network().Peers() {
		if n.inNetwork(id) && !n.host.bans.has(id, time.Now()) {
			addrs := mergeAddrs(n.host.Peerstore().Addrs(id))
			members = append(members, peer.AddrInfo{ID: id, Addrs: addrs})
		}
	}
	return members
}

// inNetwork reports whether a peer has announced this network's DHT or gossipsub protocol.
func (n *Network) inNetwork(id peer.ID) bool {
	return speaks(n.host, id, n.dhtProtocol, n.gossipProtocol)
}

// speaks reports whether a peer has announced any of the given protocols.
func speaks(h host.Host, id peer.ID, protocols ...protocol.ID) bool {
	spoken, err := h.Peerstore().SupportsProtocols(id, protocols...)
	return err == nil && len(spoken) > 0
}

// Known returns the peers to pass as Config.Known on the next run, sorted by ID. It includes disconnected
// peers that are still being redialed, so a node that stops during a partition does not lose them. It returns
// at most 1024 peers, with up to 32 addresses each.
func (n *Network) Known() []peer.AddrInfo { return n.host.peers.known() }

// Close leaves the topics and the DHT, but does not close the host. Stop Network.Run first. Because gossipsub
// sends in the background, Close waits until half a second after the last Publish. Once it returns, no
// Validator or Handler is running or will be called again. Subsequent calls return the first call's result.
func (n *Network) Close() error { return n.leaveOnce() }

func (n *Network) leave() error {
	sincePublish := time.Since(time.Unix(0, n.lastPublish.Load()))
	<-time.After(sendGrace - max(0, sincePublish)) // sincePublish is negative if the clock was set back
	for name := range n.services {
		n.host.RemoveStreamHandler(protocol.ID(name))
	}
	n.cancel()
	n.running.Lock()
	if n.dht == nil {
		return nil
	}
	return n.dht.Close()
}
