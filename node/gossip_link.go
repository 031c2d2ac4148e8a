package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// link is a node's connection to the gossip network. It identifies peers by signer address.
type link struct {
	policy    consensus.Policy
	log       *slog.Logger
	host      *gossip.Host
	network   *gossip.Network
	addresses addressCache
}

// maxNodes is the maximum roster size. It limits a bootstrap node's connections and the address cache.
const maxNodes = 1024

// joinNetwork starts the libp2p host, unless parts provides one, and joins the network with role's topics,
// services and peers.
func joinNetwork(env environment, parts Parts, opened *closer, role gossip.Config) (*link, error) {
	addresses := newAddressCache()
	host := parts.Host
	if host == nil {
		var err error
		host, err = startHost(env, addresses, parts.Metrics)
		if err != nil {
			return nil, err
		}
		opened.add(host.Close)
	}
	role.Network = env.cfg.Network
	role.Bootstrap = env.cfg.BootstrapAddr
	role.Nodes = len(env.policy.Admitted(env.now()))
	role.Log = env.log
	network, err := gossip.New(host, role)
	if err != nil {
		return nil, err
	}
	opened.add(network.Close)
	return &link{
		policy:    env.policy,
		log:       env.log,
		host:      host,
		network:   network,
		addresses: addresses,
	}, nil
}

// startHost starts the libp2p host that the settings describe. A nil registerer disables libp2p's metrics.
func startHost(env environment, addresses addressCache, r prometheus.Registerer) (*gossip.Host, error) {
	key, err := nodekey.HostKey(env.key, env.cfg.DataDir, env.log)
	if err != nil {
		return nil, fmt.Errorf("derive libp2p identity: %w", err)
	}
	maxPeers := 0 // the default
	if env.cfg.Bootstrap {
		maxPeers = maxNodes
	}
	host, err := gossip.NewHost(gossip.HostConfig{
		Key:         key,
		Listen:      env.cfg.ConnectionAddr,
		External:    env.cfg.ExternalAddr,
		NetworkKey:  env.cfg.NetworkKey,
		Allow:       admission(env, addresses),
		AllowPublic: AllowPublic(env.cfg),
		Log:         env.log,
		MaxPeers:    maxPeers,
		Metrics:     r,
	})
	if err != nil {
		return nil, err
	}
	env.log.Info("host started", "peer_id", host.ID().String(), "announced", host.Addrs())
	return host, nil
}

// admission returns the connection filter. It admits current and future members, bootstrap nodes and
// explicitly allowed peers. In an open network it returns nil, which admits everyone.
func admission(env environment, addresses addressCache) func(peer.ID) bool {
	if env.policy.Open() {
		return nil
	}
	return func(id peer.ID) bool {
		now := env.now()
		isPeer := func(info peer.AddrInfo) bool { return info.ID == id }
		return env.policy.Admits(addresses.of(id), now) || slices.Contains(env.cfg.AllowedPeers, id) ||
			slices.ContainsFunc(env.cfg.BootstrapAddr, isPeer) &&
				slices.ContainsFunc(bootstrapNodes(env.cfg.BootstrapAddr, &env.policy, now, addresses.of), isPeer)
	}
}

// AllowPublic returns the filter for peers at public addresses, or nil if a roster or a network key already keeps
// outsiders from signing. Otherwise only the peers that the operator vouches for may have such an address.
func AllowPublic(cfg config.Config) func(peer.ID) bool {
	hasRoster := len(cfg.Signers) > 0 || cfg.SignersFile != "" || cfg.Roster != nil
	if hasRoster || cfg.NetworkKey != nil {
		return nil
	}
	return func(id peer.ID) bool {
		// GP_BOOTSTRAPADDR alone vouches for nobody, because it is also set on a network that anyone can join.
		isBootstrap := slices.ContainsFunc(cfg.BootstrapAddr, func(info peer.AddrInfo) bool { return info.ID == id })
		return slices.Contains(cfg.AllowedPeers, id) || isBootstrap && len(cfg.AllowedPeers) > 0
	}
}

// BootstrapNodes returns the entries of GP_BOOTSTRAPADDR that a node uses. Where members serve as bootstrap
// nodes, former members are dropped, so that removing one from the roster disconnects it without a restart.
func BootstrapNodes(listed []peer.AddrInfo, policy consensus.Policy, now time.Time) (used []peer.AddrInfo) {
	return bootstrapNodes(listed, &policy, now, addressOf)
}

func bootstrapNodes(
	listed []peer.AddrInfo, policy *consensus.Policy, now time.Time, addressOf func(peer.ID) signing.Address,
) (used []peer.AddrInfo) {
	hasMember := false
	for _, info := range listed {
		address := addressOf(info.ID)
		hasMember = hasMember || policy.Admits(address, now)
		if policy.LeaveRound(address, now) == 0 {
			used = append(used, info)
		}
	}
	if !hasMember {
		return slices.Clone(listed)
	}
	return used
}

// publish gossips a message. Failures are only logged, because messages are never resent (rule 4.1). The next
// attempt serves as the retry.
func (l *link) publish(ctx context.Context, kind messageKind, data []byte) {
	err := l.network.Topic(kind.topic(l.policy.Network)).Publish(ctx, data)
	if err == nil || errors.Is(err, gossip.ErrClosed) {
		return
	}
	if errors.Is(err, gossip.ErrNoPeers) {
		l.log.Debug("no peers for "+string(kind), "bytes", len(data))
		return
	}
	l.log.Warn("failed to publish "+string(kind), "err", err)
}

// TopicPeers returns the connected peers that subscribe to the topics. A bootstrap node has none.
func (l *link) TopicPeers() []peer.ID {
	topic := l.network.Topic(observationMessage.topic(l.policy.Network))
	if topic == nil {
		return nil
	}
	return topic.PeerIDs()
}

// AddressOf returns a peer's signer address, or zero if it has none.
func (l *link) AddressOf(id peer.ID) signing.Address { return l.addresses.of(id) }

// HeardSince reports whether gossip has arrived from a peer since t.
func (l *link) HeardSince(id peer.ID, t time.Time) bool { return !l.network.LastHeard(id).Before(t) }

// longestSilence returns how long the quietest of the TopicPeers has sent no gossip.
func (l *link) longestSilence() (longest time.Duration) {
	for _, id := range l.TopicPeers() {
		longest = max(longest, time.Since(l.network.LastHeard(id)))
	}
	return longest
}

// Request sends a request to one of a peer's services, and returns the response.
func (l *link) Request(ctx context.Context, id peer.ID, protocol string, request []byte) ([]byte, error) {
	return l.network.Request(ctx, id, protocol, request)
}

// Penalize lowers the score of a peer that sent an invalid response.
func (l *link) Penalize(id peer.ID) { l.network.Penalize(id) }

// connected returns the signer addresses of TopicPeers.
func (l *link) connected() (list []signing.Address) {
	for _, id := range l.TopicPeers() {
		list = append(list, l.AddressOf(id))
	}
	return list
}

// addressCache caches the signer addresses of up to maxNodes peers. Deriving one takes tens of microseconds.
type addressCache struct {
	*lru.Cache[peer.ID, signing.Address]
}

func newAddressCache() addressCache {
	cache, _ := lru.New[peer.ID, signing.Address](maxNodes) // fails only for a size below 1
	return addressCache{cache}
}

// of returns the signer address for a peer ID, or zero if it has none.
func (c addressCache) of(id peer.ID) signing.Address {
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
