// Package link connects a node to the gossip network, and identifies its peers by signer address. It may use gossip,
// consensus and the node's key, but doesn't read the messages that it carries.
package link

import (
	"context"
	"errors"
	"fmt"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// Kind is a type of gossip message. Each type has its own topic.
type Kind string

// The kinds of message.
const (
	Observation Kind = "observation"
	Report      Kind = "report"
	Attestation Kind = "attestation"
	Heartbeat   Kind = "heartbeat"
)

// Topic returns the name of the kind's topic in a network.
func (k Kind) Topic(network string) string { return global.Topic(network, string(k)+"s") }

// Link is a node's connection to the gossip network.
type Link struct {
	Host    *gossip.Host
	Network *gossip.Network

	env       environment.Env
	addresses AddressCache
}

// maxNodes is the maximum roster size. It limits a bootstrap node's connections and the address cache.
const maxNodes = 1024

// Join joins the network with role's topics, services and peers. The caller closes the Network, and then the host.
func Join(env environment.Env, host *gossip.Host, role gossip.Config) (*Link, error) {
	role.Network = env.Config.Network
	role.Bootstrap = env.Config.BootstrapAddr
	role.Nodes = len(env.Policy.Admitted(env.Now()))
	role.Log = env.Log
	network, err := gossip.New(host, role)
	if err != nil {
		return nil, err
	}
	return &Link{Host: host, Network: network, env: env, addresses: NewAddressCache()}, nil
}

// StartHost starts the libp2p host that the settings describe. A nil registerer disables libp2p's metrics.
func StartHost(env environment.Env, r prometheus.Registerer) (*gossip.Host, error) {
	key, err := nodekey.HostKey(env.Key, env.Config.DataDir, env.Log)
	if err != nil {
		return nil, fmt.Errorf("derive libp2p identity: %w", err)
	}
	maxPeers := 0 // the default
	if env.Config.Bootstrap {
		maxPeers = maxNodes
	}
	host, err := gossip.NewHost(gossip.HostConfig{
		Key:         key,
		Listen:      env.Config.ConnectionAddr,
		External:    env.Config.ExternalAddr,
		NetworkKey:  env.Config.NetworkKey,
		Allow:       admission(env),
		AllowPublic: AllowPublic(env.Config),
		Log:         env.Log,
		MaxPeers:    maxPeers,
		Metrics:     r,
	})
	if err != nil {
		return nil, err
	}
	env.Log.Info("host started", "peer_id", host.ID().String(), "announced", host.Addrs())
	return host, nil
}

// Publish gossips a message. Failures are only logged, because messages are never resent (rule 4.1). The next
// attempt serves as the retry.
func (l *Link) Publish(ctx context.Context, kind Kind, data []byte) {
	err := l.Network.Topic(kind.Topic(l.env.Policy.Network)).Publish(ctx, data)
	if err == nil || errors.Is(err, gossip.ErrClosed) {
		return
	}
	if errors.Is(err, gossip.ErrNoPeers) {
		l.env.Log.Debug("no peers for "+string(kind), "bytes", len(data))
		return
	}
	l.env.Log.Warn("failed to publish "+string(kind), "err", err)
}

// TopicPeers returns the connected peers that subscribe to the topics. A bootstrap node has none.
func (l *Link) TopicPeers() []peer.ID {
	topic := l.Network.Topic(Observation.Topic(l.env.Policy.Network))
	if topic == nil {
		return nil
	}
	return topic.PeerIDs()
}

// AddressOf returns a peer's signer address, or zero if it has none.
func (l *Link) AddressOf(id peer.ID) signing.Address { return l.addresses.Of(id) }

// HeardSince reports whether gossip has arrived from a peer since t.
func (l *Link) HeardSince(id peer.ID, t time.Time) bool { return !l.Network.LastHeard(id).Before(t) }

// LongestSilence returns how long the quietest of the TopicPeers has sent no gossip.
func (l *Link) LongestSilence() (longest time.Duration) {
	for _, id := range l.TopicPeers() {
		longest = max(longest, time.Since(l.Network.LastHeard(id)))
	}
	return longest
}

// Request sends a request to one of a peer's services, and returns the response.
func (l *Link) Request(ctx context.Context, id peer.ID, protocol string, request []byte) ([]byte, error) {
	return l.Network.Request(ctx, id, protocol, request)
}

// BlameSender marks a rejected message as invalid, so that gossip penalizes its sender. Other errors are
// returned unchanged.
func BlameSender(err error) error {
	if errors.Is(err, consensus.ErrRejected) {
		return fmt.Errorf("%w: %w", gossip.ErrInvalid, err)
	}
	return err
}

// Penalize lowers the score of a peer that sent an invalid response.
func (l *Link) Penalize(id peer.ID) { l.Network.Penalize(id) }

// Connected returns the signer addresses of TopicPeers.
func (l *Link) Connected() (list []signing.Address) {
	for _, id := range l.TopicPeers() {
		list = append(list, l.AddressOf(id))
	}
	return list
}

// AddressCache caches the signer addresses of up to maxNodes peers. Deriving one takes tens of microseconds.
type AddressCache struct {
	*lru.Cache[peer.ID, signing.Address]
}

// NewAddressCache returns an empty cache.
func NewAddressCache() AddressCache {
	cache, _ := lru.New[peer.ID, signing.Address](maxNodes) // fails only for a size below 1
	return AddressCache{cache}
}

// Of returns the signer address for a peer ID, or zero if it has none.
func (c AddressCache) Of(id peer.ID) signing.Address {
	address, known := c.Get(id)
	if !known {
		address = addressOf(id)
		c.Add(id, address)
	}
	return address
}

// addressOf returns the signer address for a peer ID, or zero, which is in no roster.
func addressOf(id peer.ID) signing.Address {
	address, _ := nodekey.PeerAddress(id)
	return address
}
