package gossip

import (
	"errors"
	"maps"
	"sync"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// Counts says what became of the messages and requests of peers since the start. Each message ends in exactly
// one of the causes from Limited to Accepted. A message that is still being validated is only in Received.
type Counts struct {
	Received uint64 // all messages, copies of the same one too

	Limited   uint64 // beyond their peer's rate limit, and not read
	Refused   uint64 // from a banned peer, and not read
	Foreign   uint64 // for a topic that this node does not take part in
	Duplicate uint64 // with the bytes of a message of the last 120 s
	Authored  uint64 // with an author, a signature or a sequence number; that counts against the sender
	QueueFull uint64 // came while the validation queue was full
	Throttled uint64 // came while too many validators ran
	Oversize  uint64 // longer than the topic's MaxBytes; that counts against the sender
	Ignored   uint64 // by the Validator
	Rejected  uint64 // by the Validator; that counts against the sender
	Accepted  uint64 // by the Validator

	Outbound uint64 // RPCs that were not sent because a peer's queue was full
	Banned   uint64 // how often a peer was banned

	RequestsAnswered, RequestsRefused uint64 // requests of peers
}

// Causes returns the number of received messages that ended in each cause, by the cause's name.
func (c Counts) Causes() map[string]uint64 {
	return map[string]uint64{
		"limited":    c.Limited,
		"refused":    c.Refused,
		"foreign":    c.Foreign,
		"duplicate":  c.Duplicate,
		"authored":   c.Authored,
		"queue_full": c.QueueFull,
		"throttled":  c.Throttled,
		"oversize":   c.Oversize,
		"ignored":    c.Ignored,
		"rejected":   c.Rejected,
		"accepted":   c.Accepted,
	}
}

// Counts returns what became of the messages and requests of peers since the start.
func (n *Network) Counts() Counts {
	n.stats.mu.Lock()
	defer n.stats.mu.Unlock()
	return n.stats.counts
}

// Meshes returns the size of each topic's mesh, by the topic's name. The mesh is the peers to which the node
// relays messages at once.
func (n *Network) Meshes() map[string]int {
	n.stats.mu.Lock()
	defer n.stats.mu.Unlock()
	sizes := make(map[string]int, len(n.topics))
	for topic := range n.topics {
		sizes[topic] = 0
	}
	for p := range n.stats.mesh {
		sizes[p.topic]++
	}
	return sizes
}

// LowestScore returns the lowest score of any peer, including recently disconnected ones. It is at most a few
// seconds old. An honest peer's score is 0; a peer with -5 or less is banned.
func (n *Network) LowestScore() float64 {
	n.stats.mu.Lock()
	defer n.stats.mu.Unlock()
	return n.stats.lowestScore
}

// stats holds the figures for the metrics. No decision depends on them.
type stats struct {
	topics map[string]bool // the names of the joined topics; never changes

	mu          sync.Mutex // guards the fields below; gossipsub calls with its own locks held
	counts      Counts
	mesh        map[meshPeer]struct{} // bounded by gossipsub: about 12 peers a topic
	lowestScore float64
}

// meshPeer is a peer in the mesh of a topic.
type meshPeer struct {
	topic string
	id    peer.ID
}

func newStats(topics []TopicConfig) *stats {
	names := make(map[string]bool)
	for _, t := range topics {
		names[t.Name] = true
	}
	return &stats{topics: names, mesh: make(map[meshPeer]struct{})}
}

// count calls increment with the lock held.
func (s *stats) count(increment func(*Counts)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	increment(&s.counts)
}

// countArrived counts the messages of an RPC. err is why they are dropped unread, if they are.
func (s *stats) countArrived(messages []*pb.Message, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.Received += uint64(len(messages))
	switch {
	case errors.Is(err, errBanned):
		s.counts.Refused += uint64(len(messages))
	case err != nil:
		s.counts.Limited += uint64(len(messages))
	default:
		for _, m := range messages {
			if !s.topics[m.GetTopic()] {
				s.counts.Foreign++ // gossipsub drops it without a trace
			}
		}
	}
}

func (s *stats) setLowestScore(score float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lowestScore = score
}

// tracer counts the events that only gossipsub sees.
type tracer struct{ *Network }

// RejectMessage is called for each message that is not relayed.
func (t tracer) RejectMessage(m *pubsub.Message, reason string) {
	switch reason {
	case pubsub.RejectValidationFailed, pubsub.RejectValidationIgnored: // validate has counted it
	case pubsub.RejectValidationQueueFull:
		t.stats.count(func(c *Counts) { c.QueueFull++ })
	case pubsub.RejectValidationThrottled:
		t.stats.count(func(c *Counts) { c.Throttled++ })
	default: // it has an author, a signature or a sequence number
		t.stats.count(func(c *Counts) { c.Authored++ })
		t.Penalize(m.ReceivedFrom)
	}
}

func (t tracer) DuplicateMessage(*pubsub.Message) { t.stats.count(func(c *Counts) { c.Duplicate++ }) }

// DropRPC is called if a peer's outbound queue is full.
func (t tracer) DropRPC(*pubsub.RPC, peer.ID) { t.stats.count(func(c *Counts) { c.Outbound++ }) }

func (t tracer) Graft(id peer.ID, topic string) {
	t.stats.mu.Lock()
	defer t.stats.mu.Unlock()
	t.stats.mesh[meshPeer{topic, id}] = struct{}{}
}

func (t tracer) Prune(id peer.ID, topic string) {
	t.stats.mu.Lock()
	defer t.stats.mu.Unlock()
	delete(t.stats.mesh, meshPeer{topic, id})
}

// OnClosedOutboundStream is called when a peer is gone. Gossipsub does not call Prune then.
func (t tracer) OnClosedOutboundStream(id peer.ID) {
	t.stats.mu.Lock()
	defer t.stats.mu.Unlock()
	maps.DeleteFunc(t.stats.mesh, func(p meshPeer, _ struct{}) bool { return p.id == id })
}

func (tracer) OnNewOutboundStream(peer.ID, protocol.ID) {}
func (tracer) Join(string)                              {}
func (tracer) Leave(string)                             {}
func (tracer) ValidateMessage(*pubsub.Message)          {}
func (tracer) DeliverMessage(*pubsub.Message)           {}
func (tracer) ThrottlePeer(peer.ID)                     {}
func (tracer) RecvRPC(*pubsub.RPC)                      {}
func (tracer) SendRPC(*pubsub.RPC, peer.ID)             {}
func (tracer) UndeliverableMessage(*pubsub.Message)     {}
