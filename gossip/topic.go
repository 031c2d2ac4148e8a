package gossip

import (
	"context"
	"errors"
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Errors returned by Topic.Publish.
var (
	// ErrTooLarge is returned if the data exceeds the topic's MaxBytes.
	ErrTooLarge = errors.New("message is too large")
	// ErrNoPeers is returned if no connected peer has joined the topic. Nothing was sent, so the same data
	// can be published later.
	ErrNoPeers = errors.New("topic has no peers")
	// ErrClosed is returned after Network.Close.
	ErrClosed = errors.New("network is closed")
)

// ErrNoRelay is returned by a Validator to accept a message that no peer needs from this node. The message is
// neither forwarded nor announced.
var ErrNoRelay = errors.New("message is not forwarded")

// Reasons for dropping a peer's traffic unread.
var (
	errLimited = errors.New("peer exceeded its rate limit")
	errBanned  = errors.New("peer is banned")
)

// TopicConfig configures a gossip topic.
type TopicConfig struct {
	// Name is the full topic name. It must differ between networks.
	Name string
	// MaxBytes is the maximum size of a message's data, for both sending and receiving.
	MaxBytes int
	// Validate receives the messages from peers.
	Validate Validator
	// Arrived, if set, is called before Validate, with the peer that delivered the message first. It must be fast.
	Arrived func(from peer.ID, data []byte)
	// Limit returns the maximum traffic that an honest peer sends on this topic. It is called every few
	// seconds, so the limit can change at runtime, and it must be fast. If it is nil, the limit is 1,024
	// messages and 8 MiB per second.
	Limit func() Limit
}

// Validator both validates and consumes a message; there is no separate delivery step. If it returns nil, the
// message is forwarded. If it returns an error, the message is dropped, and the sender is penalized if the
// error wraps ErrInvalid. A message dropped with ErrNoRelay is still counted as accepted.
//
// A Validator is called concurrently, at most once per 120 s for the same data, and never for the node's own
// messages. It must not modify data. Network.Close waits for running validators.
type Validator func(data []byte) error

// Topic is a gossip topic that the node has joined.
type Topic struct {
	network  *Network
	topic    *pubsub.Topic
	maxBytes int
}

// Topic returns the configured topic with the given name, or nil.
func (n *Network) Topic(name string) *Topic { return n.topics[name] }

// Publish sends data to every connected peer on the topic, and those peers forward it. It does not call this
// node's Validator. The caller must not modify data afterward.
//
// Publish returns nil once the message is queued, which does not guarantee delivery. Data that was already
// published or accepted on this topic in the last 120 s is silently skipped. Errors wrap ErrTooLarge,
// ErrNoPeers or ErrClosed.
//
// The message is sent even if ctx is canceled, so that a node that is shutting down still sends what it has
// signed.
func (t *Topic) Publish(ctx context.Context, data []byte) error {
	if err := t.enqueue(ctx, data); err != nil {
		return fmt.Errorf("publish %d bytes on %s: %w", len(data), t.topic, err)
	}
	return nil
}

func (t *Topic) enqueue(ctx context.Context, data []byte) error {
	if len(data) > t.maxBytes {
		return ErrTooLarge
	}
	if !t.network.running.TryRLock() {
		return ErrClosed
	}
	defer t.network.running.RUnlock()
	if t.Peers() == 0 {
		return ErrNoPeers
	}
	t.network.lastPublish.Store(time.Now().UnixNano())
	return t.topic.Publish(context.WithoutCancel(ctx), data)
}

// Peers returns the number of connected peers on the topic.
func (t *Topic) Peers() int { return len(t.PeerIDs()) }

// PeerIDs returns the connected peers on the topic, in unspecified order.
func (t *Topic) PeerIDs() []peer.ID { return t.topic.ListPeers() }

// admitRPC inspects each RPC (a batch of messages and control entries) before gossipsub processes it.
// Returning an error drops the whole RPC.
func (n *Network) admitRPC(from peer.ID, rpc *pubsub.RPC) error {
	err := errBanned
	if !n.host.bans.has(from, time.Now()) {
		err = n.charge(from, costOf(rpc))
	}
	n.stats.countArrived(rpc.GetPublish(), err)
	if err != nil {
		return err
	}
	// Ignore GRAFTs from a peer with no outbound stream. Gossipsub would add it to the mesh and never remove
	// it.
	if len(rpc.GetControl().GetGraft()) > 0 && !n.hasStream(from) {
		rpc.Control.Graft = nil
	}
	return nil
}

// hasStream reports whether this node has an outbound gossip stream to a peer.
func (n *Network) hasStream(id peer.ID) bool {
	for _, c := range n.host.Network().ConnsToPeer(id) {
		for _, s := range c.GetStreams() {
			if s.Protocol() == n.gossipProtocol && s.Stat().Direction == network.DirOutbound {
				return true
			}
		}
	}
	return false
}

// validate passes a message to the topic's Validator and translates the result for gossipsub, which has
// already dropped duplicates.
func (n *Network) validate(cfg TopicConfig, from peer.ID, data []byte) pubsub.ValidationResult {
	if from == n.host.ID() {
		return pubsub.ValidationAccept
	}
	if len(data) > cfg.MaxBytes {
		n.stats.count(func(c *Counts) { c.Oversize++ })
		n.Penalize(from)
		return pubsub.ValidationReject
	}
	if !n.running.TryRLock() {
		return pubsub.ValidationIgnore
	}
	defer n.running.RUnlock()

	if cfg.Arrived != nil {
		cfg.Arrived(from, data)
	}
	err := cfg.Validate(data)
	switch {
	case err == nil:
		n.stats.count(func(c *Counts) { c.Accepted++ })
		n.lastForward.Store(time.Now().UnixNano())
		return pubsub.ValidationAccept
	case errors.Is(err, ErrNoRelay):
		n.stats.count(func(c *Counts) { c.Accepted++ })
		return pubsub.ValidationIgnore
	case errors.Is(err, ErrInvalid):
		n.stats.count(func(c *Counts) { c.Rejected++ })
		n.Penalize(from)
		return pubsub.ValidationReject
	default:
		n.stats.count(func(c *Counts) { c.Ignored++ })
		return pubsub.ValidationIgnore
	}
}
