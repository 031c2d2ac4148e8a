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

// Errors of Topic.Publish.
var (
	// ErrTooLarge is returned for data that is longer than the topic's MaxBytes.
	ErrTooLarge = errors.New("message is too large")
	// ErrNoPeers is returned if no peer of the topic is connected. Nothing was sent, and the same bytes can
	// be published later.
	ErrNoPeers = errors.New("topic has no peers")
	// ErrClosed is returned after Network.Close.
	ErrClosed = errors.New("network is closed")
)

// ErrNoRelay is what a Validator returns for a message that it has accepted, but that no peer needs from this
// node. The message is neither relayed nor announced.
var ErrNoRelay = errors.New("message is not relayed")

// Reasons to drop what a peer sent without reading it.
var (
	errLimited = errors.New("peer is beyond its rate limit")
	errBanned  = errors.New("peer is banned")
)

// TopicConfig is one topic of a Config.
type TopicConfig struct {
	// Name is the topic's full name; topics of different networks need different names.
	Name string
	// MaxBytes bounds a message's data: longer messages are refused in both directions.
	MaxBytes int
	// Validate gets the messages of peers.
	Validate Validator
	// Limit returns what an honest peer sends on this topic at most. It is called every few seconds, so it
	// can change while the node runs, and must be quick. Nil stands for 1,024 messages and 8 MiB a second.
	Limit func() Limit
}

// Validator checks and consumes the data of a message: there is no later delivery. If it returns nil, the
// message is relayed. An error drops the message, and an error that wraps ErrInvalid also counts against the
// sender. With ErrNoRelay the message counts as accepted.
//
// It is called concurrently, at most once for the same bytes within 120 s, and never for the node's own
// messages. It must not change data. Network.Close waits for running validators.
type Validator func(data []byte) error

// Topic is a gossip topic that the node takes part in.
type Topic struct {
	network  *Network
	topic    *pubsub.Topic
	maxBytes int
}

// Topic returns a topic of the configuration, or nil.
func (n *Network) Topic(name string) *Topic { return n.topics[name] }

// Publish sends data to all connected peers of the topic, which relay it. It does not call the node's own
// Validator. The caller must not change data afterwards.
//
// It returns nil once the message is queued, which is no proof of delivery. Bytes that were published or
// accepted on this topic in the last 120 s are silently skipped. Errors wrap ErrTooLarge, ErrNoPeers or
// ErrClosed.
//
// The message is sent even if ctx ends, so that a stopping node still sends what it has signed.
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

// Peers returns how many connected peers take part in the topic.
func (t *Topic) Peers() int { return len(t.PeerIDs()) }

// PeerIDs returns the connected peers that take part in the topic, in no order.
func (t *Topic) PeerIDs() []peer.ID { return t.topic.ListPeers() }

// admitRPC sees each RPC, a batch of messages and control entries, before gossipsub processes it. An error
// drops the whole RPC.
func (n *Network) admitRPC(from peer.ID, rpc *pubsub.RPC) error {
	messages := rpc.GetPublish()
	if n.host.bans.has(from, time.Now()) {
		n.stats.countArrived(messages, errBanned)
		return errBanned
	}
	err := n.charge(from, costOf(rpc))
	n.stats.countArrived(messages, err)
	if err != nil {
		return err
	}
	// Gossipsub would add a peer to which it has no stream to the mesh, and never remove it.
	if len(rpc.GetControl().GetGraft()) > 0 && !n.hasStream(from) {
		rpc.Control.Graft = nil
	}
	return nil
}

// hasStream reports whether this node has a stream to send gossip to a peer.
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

// validate hands a message to the topic's Validator and translates the result for gossipsub, which has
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

	err := cfg.Validate(data)
	switch {
	case err == nil:
		n.stats.count(func(c *Counts) { c.Accepted++ })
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
