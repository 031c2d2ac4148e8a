// Package gossip carries bytes between the nodes of one network over libp2p. It knows nothing about prices or
// signer addresses.
//
// Call NewHost, New, Network.Run until its context ends, Network.Close, and last the host's own Close.
//
// To read the code, start with topic.go, which follows a message from Publish to the Validator of a peer, and
// requests.go, which follows a request to its response. connections.go has the loop that keeps peers
// connected. Each receiver of a message runs admitRPC, which applies bans and rate limits, and then validate,
// which decides whether gossipsub relays the message. Each request has its own stream.
//
// A member, in this package, is a connected peer that speaks the network's protocols and is not banned.
// Bootstrap nodes are members too.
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

// Config is what New needs to join a network.
type Config struct {
	// Network is the network's name; it separates the protocols of one network from those of another.
	Network string
	// Bootstrap are the nodes to join through, dialled for ever. The host itself may be among them.
	Bootstrap []peer.AddrInfo
	// Known are peers of earlier runs, dialled at the start and until they are missed for a month.
	Known []peer.AddrInfo
	// Static leaves out discovery: only Bootstrap and Known are dialled, and there is no DHT. It is for
	// simulations of networks so large that a DHT in each node would cost too much.
	Static bool
	// Nodes is how many nodes take part in the topics; zero is unknown. It only tunes gossipsub, which needs
	// less upkeep in a small network: more nodes may join.
	Nodes int
	// Topics are the gossip topics. A node without topics runs no gossipsub and only helps others find each
	// other: a bootstrap node.
	Topics []TopicConfig
	// Serve are the protocols by which members send each other requests.
	Serve []ServeConfig
	// Log gets "bootstrap reached", "bootstrap unreachable", "peer banned" and the like; nil discards it.
	Log *slog.Logger
}

// Network is a host's membership in one network: discovery, topics and requests. It is safe for concurrent
// use.
type Network struct {
	// These fields do not change after New.
	name           string
	host           *Host
	log            *slog.Logger
	dhtProtocol    protocol.ID
	gossipProtocol protocol.ID
	dht            *dht.IpfsDHT           // nil without discovery
	topics         map[string]*Topic      // by name
	services       map[string]ServeConfig // by protocol
	cancel         context.CancelFunc     // stops gossipsub and the running Handlers

	// Each of these has its own lock.
	limiter *limiter
	stats   *stats
	foreign *foreignPeers

	answering   chan struct{} // one token for each request that is being answered; at most maxAnswering
	changed     chan struct{} // wakes Run after a dial, a disconnect or a ban; capacity 1
	mustSearch  atomic.Bool   // Search was called since the last pass of Run
	lastPublish atomic.Int64  // in unix nanoseconds

	// running is read-locked during each Validator, Handler and Publish. Close locks it for good.
	running   sync.RWMutex
	closeOnce sync.Once // guards closeErr
	closeErr  error
}

// New joins the host to a network: it serves the network's DHT, topics and requests. It dials nobody before
// Network.Run. The caller calls Network.Close and then closes the host.
//
// In a synctest bubble call synctest.Wait between NewHost and New: a host subscribes to its own events in a
// goroutine, and gossipsub must start after that.
func New(h *Host, cfg Config) (*Network, error) {
	prefix := protocol.ID(global.DHTPrefix(cfg.Network))
	ctx, cancel := context.WithCancel(context.Background())
	n := &Network{
		name:           cfg.Network,
		host:           h,
		log:            cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)),
		dhtProtocol:    prefix + dhtSuffix,
		gossipProtocol: prefix + gossipSuffix,
		services:       byProtocol(cfg.Serve),
		cancel:         cancel,
		limiter:        newLimiter(cfg.Topics),
		stats:          newStats(cfg.Topics),
		foreign:        newForeignPeers(),
		answering:      make(chan struct{}, maxAnswering),
		changed:        make(chan struct{}, 1),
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

// Peers returns the connected members, including bootstrap nodes, in no order. Each has the addresses that it
// announces, at most 32.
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

// inNetwork reports whether a peer has announced this network's DHT or gossipsub.
func (n *Network) inNetwork(id peer.ID) bool {
	return speaks(n.host, id, n.dhtProtocol, n.gossipProtocol)
}

// speaks reports whether a peer has announced one of the protocols.
func speaks(h host.Host, id peer.ID, protocols ...protocol.ID) bool {
	spoken, err := h.Peerstore().SupportsProtocols(id, protocols...)
	return err == nil && len(spoken) > 0
}

// Known returns the peers for Config.Known of the next run, ordered by ID. It includes absent peers that are
// still being redialled, so a node that stops while it is cut off forgets nobody. There are at most 1024,
// with 32 addresses each.
func (n *Network) Known() []peer.AddrInfo { return n.host.peers.known() }

// Close leaves the topics and the DHT. End Network.Run first. When Close returns, no Validator or Handler is
// running and none will be called again. The last published message gets half a second to leave, because
// gossipsub sends in the background. The host stays open: the caller closes it next. Further calls return the
// result of the first.
func (n *Network) Close() error {
	n.closeOnce.Do(func() { n.closeErr = n.leave() })
	return n.closeErr
}

func (n *Network) leave() error {
	sincePublish := time.Since(time.Unix(0, n.lastPublish.Load()))
	<-time.After(sendGrace - max(0, sincePublish)) // negative if the clock was set back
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
